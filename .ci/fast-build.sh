# Makes the compiler faster for the tests, the demo and the gate, which source this file and so share
# a build cache. GOFLAGS also reaches the programs that tests build. Benchmarks must not use it.
#
# - Only a debugger needs DWARF. Stack traces and race reports keep their files and lines.
# - Each package whose types reach redis.Client compiles thousands of wrappers of its methods again.
#   They are much smaller if go-redis is not inlined (-l).
# - Inlining our own code takes longer than it saves: tests spend their time in Go's runtime and Lua.
#
# Of all -gcflags, here or on the command line, a package gets only the last that matches it.
GOFLAGS="-ldflags=-w -gcflags=all=-dwarf=false \
'-gcflags=github.com/quorumlock/...=-l -dwarf=false' \
'-gcflags=github.com/redis/go-redis/v9=-l -dwarf=false' $(go env GOFLAGS)"
export GOFLAGS
