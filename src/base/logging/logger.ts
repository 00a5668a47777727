/** Structured logging for all threads. It writes JSON, or text for a terminal. No other module uses pino. */
import { join } from 'node:path'
import { isatty } from 'node:tty'
import { type Logger as PinoLogger, pino } from 'pino'
import { printableJson } from '../text/printable.ts'
import { logText } from './log-text.ts'
import { LogWriter } from './log-writer.ts'
import { endTornLine, type LogFileOptions, prepareLogFile, watchLogFile } from './log-file.ts'
import { type LogLevel, SharedLevel } from './shared-level.ts'

export type { LogLevel }
type Fields = Readonly<Record<string, unknown>>

/** A call below the log level is almost free. Check {@link Logger.isLevelEnabled} before building costly fields. */
export interface Logger {
  debug(fields: Fields, message: string): void
  info(fields: Fields, message: string): void
  warn(fields: Fields, message: string): void
  error(fields: Fields, message: string): void
  fatal(fields: Fields, message: string): void
  isLevelEnabled(level: LogLevel): boolean
}

/** The options are plain data, because the main thread passes them to each worker, which opens its own logger. */
export interface LoggerOptions {
  readonly level: LogLevel
  /** The memory of a log level that all threads share ({@link SharedLevel}). If given, it overrides `level`. */
  readonly sharedLevel?: SharedArrayBuffer
  /** The log file, or undefined for stderr. */
  readonly file: LogFileOptions | undefined
  /** Whether lines are human-readable text rather than JSON. */
  readonly text?: boolean
}

export interface LogOutput {
  readonly logger: Logger
  /** Writes the buffered lines synchronously. Call it before a thread or the process exits. */
  flush(): void
  close(): Promise<void>
}

export const silentLogger: Logger = pino({ level: 'silent' })

/** The broker's logging settings. An empty `logDir` or `loggingFile` means that the setting is not set. */
interface LoggingSettings {
  readonly logDir: string
  readonly loggingFile: string
  readonly loggingLevel: LogLevel
  readonly loggingFormat: 'auto' | 'json' | 'text'
  readonly loggingMaxBytes: number
  readonly loggingMaxBackups: number
  readonly loggingMaxAgeMs: number
  readonly loggingCompress: boolean
}

export function loggerOptions (config: LoggingSettings): LoggerOptions {
  const path = config.loggingFile !== ''
    ? config.loggingFile
    : config.logDir !== ''
    ? join(config.logDir, 'ringmq.log')
    : undefined
  return {
    level: config.loggingLevel,
    text: config.loggingFormat === 'text' || (config.loggingFormat === 'auto' && path === undefined && isatty(2)),
    file: path === undefined
      ? undefined
      : {
        path,
        maxBytes: config.loggingMaxBytes,
        maxBackups: config.loggingMaxBackups,
        maxAgeMs: config.loggingMaxAgeMs,
        compress: config.loggingCompress
      }
  }
}

/**
 * Opens the log of this thread.
 *
 * @param fields  added to every line, such as `{ thread: 1 }`
 * @param keeper  true in exactly one thread, usually the main one, which rotates the file
 * @throws if the log file or its folder cannot be created, which is a configuration error
 */
export function openLog (options: LoggerOptions, fields: Fields = {}, keeper = true): LogOutput {
  const { file } = options
  if (file !== undefined) prepareLogFile(file)
  if (file !== undefined && keeper) endTornLine(file.path)
  const writer = new LogWriter(file?.path)
  const stopWatching = file === undefined ? undefined : watchLogFile(file, keeper, () => writer.reopen())
  const logger = pino(
    {
      level: options.level,
      base: fields,
      timestamp: pino.stdTimeFunctions.isoTime,
      formatters: { level: label => ({ level: label }) },
      serializers: { error: pino.stdSerializers.err }
    },
    {
      write: line => {
        writer.write(options.text === true ? logText(line) : printableJson(line))
      }
    }
  )
  return {
    logger: options.sharedLevel === undefined ? logger : following(logger, new SharedLevel(options.sharedLevel)),
    flush: () => writer.flush(),
    close: async () => {
      await stopWatching?.()
      await writer.close()
    }
  }
}

/** Wraps a logger to reread the shared log level before each line, because any thread may change the level. */
function following (logger: PinoLogger, shared: SharedLevel): Logger {
  const current = (): PinoLogger => {
    const level = shared.get()
    if (logger.level !== level) logger.level = level
    return logger
  }
  return {
    debug: (fields, message) => current().debug(fields, message),
    info: (fields, message) => current().info(fields, message),
    warn: (fields, message) => current().warn(fields, message),
    error: (fields, message) => current().error(fields, message),
    fatal: (fields, message) => current().fatal(fields, message),
    isLevelEnabled: level => current().isLevelEnabled(level)
  }
}
