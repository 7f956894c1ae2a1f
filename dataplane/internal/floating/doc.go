// Package floating keeps floating addresses on the network interface of one proxy at a time.
//
//	member c1 ◄─┐
//	member c2 ◄─┼─ claims ── Keeper ──► Interface, on which the kernel removes what is not renewed
//	member c3 ◄─┘               └─────► the other proxies, if the control plane is away
//
// A proxy holds an address while a majority of the control plane's members has promised it, see package internal/control/leases. Its
// invariant: no two proxies have an address. The kernel enforces it for a process that is frozen, killed or cut off: the address has a
// lifetime, which the Keeper renews only right after a majority has promised it once more, and which ends before the promises do.
package floating
