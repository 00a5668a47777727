/** Neither a broker nor a client can tell an outage from lost disks, so every report of one gives this advice. */
export const lostMajorityAdvice = "if most brokers' disks are lost, see docs/operations/disasters.md"
