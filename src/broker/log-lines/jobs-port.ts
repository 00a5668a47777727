/** The log line for a default jobs port that is taken. The main thread or a reactor may be the one that notices. */

export const jobsPortTaken =
  'another program listens on the port for jobs, so this broker serves none; choose another with --jobs-port, or 0'
