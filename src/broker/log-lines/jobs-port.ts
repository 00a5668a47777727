/** The log message for when the default jobs port is in use. Both the main thread and worker threads log it. */

export const jobsPortTaken =
  'another program listens on the port for jobs, so this broker serves none; choose another with --jobs-port, or 0'
