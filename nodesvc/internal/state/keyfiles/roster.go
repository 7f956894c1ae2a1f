package keyfiles

import "syscall"

// awakeLimit returns how many directories may stay open without requests.
func awakeLimit() int {
	var limit syscall.Rlimit
	if syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit) != nil {
		return awakeMax
	}
	return int(min(awakeMax, limit.Cur/descriptorShare))
}

// useKey returns a key, which stays in memory until its method release is called.
func (k *Keeper) useKey(name string) *key {
	k.mu.Lock()
	defer k.mu.Unlock()
	key := k.addKey(name)
	key.users++
	return key
}

// addKey returns a key, which it adds if need be. The Keeper is locked.
func (k *Keeper) addKey(name string) *key {
	if k.keys[name] == nil {
		k.keys[name] = newKey(name, k)
	}
	return k.keys[name]
}

// useKeys is useKey for the keys in memory of which is returns true. It calls is with the Keeper locked.
func (k *Keeper) useKeys(is func(*key) bool) (keys []*key) {
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, key := range k.keys {
		if is(key) {
			key.users++
			keys = append(keys, key)
		}
	}
	return keys
}
