/** The bounds that the library's storages share. Those of jobs' options and of flows are in `jobBounds`. */
export const limitedTopicsMax = 10_000
/** The budget for finished jobs, unless the storage has less space. */
export const resultsMax = 1_000_000
export const resultsBytesMax = 1024 ** 3
