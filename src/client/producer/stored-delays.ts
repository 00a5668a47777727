/**
 * The values of the delay headers that consumed messages were stored with, as in a topic with `ringmq.delay=false`. A
 * producer leaves them out, or a copy of an old message would be delayed again or cancel a new one.
 */
export const storedDelays = new WeakSet<object>()
