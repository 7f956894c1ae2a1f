// Package reaper is the parent of a key's program. The kernel gives it the program's orphans, so all processes of the key are below it,
// whatever their group, session or environment. It ends with the last of them, and kills them when the sidecar goes.
// In a sandbox it is the first process, and it mounts the root of an image, whose program may be process 1 of a namespace below.
// It also starts guests: operators' commands and health checks beside the program.
//
// It is the sidecar's own binary, started with Name in argv, then the program's path and argv. It runs while this package is initialized,
// and imports next to nothing, so that it spends no time and memory on the initialization of other packages. So does the step
// that confines a program.
package reaper

// Name is the first argument of a reaper, or its end.
const Name = "stead-reaper"

// Descriptor is the reaper's end of a socket to the sidecar. The next one, if it is open, becomes the program's first after stderr.
const Descriptor = 3

// BinaryDescriptor is by which a sandbox has started the reaper. It has no other way to the sidecar's binary.
const BinaryDescriptor = 5

// NumberSize is the bytes of a number that the reaper sends, in the machine's order: first the program's id or a negative errno, then
// its wait status. After an errno it sends the step that has failed, if that was not the execution itself, and closes the socket.
const NumberSize = 4

// GuestDescriptorsMax is how many descriptors the sidecar sends with one byte to start a guest: a socket, a Plan, and the guest's files
// from stdin on. The socket gets the guest's numbers. When the sidecar shuts it down, the reaper kills the guest's session, and closes it.
const GuestDescriptorsMax = 6
