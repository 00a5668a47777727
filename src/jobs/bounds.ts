/** The bounds that are the same for all storages. The queue checks those of arguments, and a storage the totals. */
export const errorBytesMax = 256
export const resultBytesMax = 64 * 1024
export const progressBytesMax = 1024
export const keepMsMax = 7 * 86_400_000
/** The limit for a key and for the name of a schedule. */
export const nameBytesMax = 200
export const perMsMax = 60_000

export const flowJobsMax = 10_000
export const flowBytesMax = 24 * 1024 ** 2
export const childrenMax = 1000
export const flowDepthMax = 100

export const schedulesMax = 10_000
export const limitedTopicsMax = 10_000
/** The most keys that have unfinished jobs. */
export const keysMax = 100_000
/** The budget for finished jobs, unless the storage has less space. */
export const resultsMax = 1_000_000
export const resultsBytesMax = 1024 ** 3
