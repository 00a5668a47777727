/**
 * Decides whether SIGHUP stops the process. Node.js undoes the ignoring of SIGHUP before any script runs, so `nohup`
 * would not protect it. But every `nohup` takes the output away from the terminal, and a process that prints to no
 * terminal has no reason to end with one.
 */
import { isatty } from 'node:tty'

/** Windows ends the process soon after SIGHUP in any case. */
export const outlivesTerminal = process.platform !== 'win32' && !isatty(1) && !isatty(2)

/** Whether this signal must not stop the process. */
export const isIgnored = (signal: NodeJS.Signals): boolean => signal === 'SIGHUP' && outlivesTerminal
