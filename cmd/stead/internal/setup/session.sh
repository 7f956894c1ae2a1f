# The other end of a session, as root. $lock_wait and $actor are set before this text. A request is a line "SIZE SCRIPT" and SIZE bytes of input; a
# response is a line "stead-setup:CODE:STDOUT:STDERR". Texts are in base64. A request that is cut off does not run.
export PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin LC_ALL=C
for name in $(env | grep -oE '^(STEAD|AWS)_\w+'); do unset "$name"; done
umask 077
exec 9>>/run/stead-setup.lock
if ! flock --wait "$lock_wait" 9; then
	echo "another stead setup apply has this machine, with process $(cat /run/stead-setup.lock) there (kill it if that apply has lost its network); or stead.toml has the machine twice" >&2
	exit 75
fi
echo $$ >/run/stead-setup.lock
home=/var/lib/stead-setup
trap 'rm -rf $home' EXIT
trap exit HUP PIPE TERM
rm -rf $home && mkdir $home && cd $home || exit
export STEAD_TLS_DIR=$home STEAD_ACTOR="$actor"
umask 022
while read -r size script; do
	head -c "$size" >input && [ "$(wc -c <input)" = "$size" ] && printf %s "$script" | base64 -d >script || exit
	sh script </dev/null >stdout 2>stderr 9>&-
	code=$?
	printf '\nstead-setup:%s:%s:%s\n' $code "$(base64 -w0 stdout)" "$(tail -c 20000 stderr | base64 -w0)"
done
