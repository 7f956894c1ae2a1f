#!/bin/sh
# A service for BusyBox's httpd, written for one tenant. A request with a query appends that as a line; any other returns all lines.
case $QUERY_STRING in
'') body=$(cat "$DATA/notes") ;;
words) body=$(printf '[%s]' "$FIRST" "$SECRET" "$WORDS") ;;
*) echo "$QUERY_STRING" >>"$DATA/notes" && body=saved ;;
esac
printf 'Content-Type: text/plain\r\n\r\n%s' "$body"
