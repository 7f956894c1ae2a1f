package process

// Unbuffered is a default among the variables of a program. Without it, Python holds back what it prints to a pipe, and loses that at
// SIGTERM.
const Unbuffered = "PYTHONUNBUFFERED=1"
