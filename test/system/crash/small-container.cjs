// Makes the process see 32 cores and a memory limit of 512 MiB, which needs no right to create a cgroup.
// CONTAINER_MIB sets another limit.
require('node:os').availableParallelism = () => 32
require('node:module').syncBuiltinESMExports()
process.constrainedMemory = () => Number(process.env.CONTAINER_MIB ?? 512) * 2 ** 20
