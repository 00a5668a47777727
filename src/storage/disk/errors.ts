/** Returns the code of a system error. It avoids `instanceof`, because under Jest such errors are of another realm. */
export function errorCode (error: unknown): string | undefined {
  return (error as NodeJS.ErrnoException | null | undefined)?.code
}
