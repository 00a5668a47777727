/** What the brokers and the SDK agree on about the records of a share group that may kill their consumers. */

/** A record is a suspect once this many of its locks have ended without an acknowledgement. */
export const suspectExpiries = 2
