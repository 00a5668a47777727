/** Truncates text to `bytesMax` bytes of UTF-8, dropping a character that would be cut in the middle. */
export const cutText = (text: string, bytesMax: number): string =>
  new TextDecoder().decode(Buffer.from(text).subarray(0, bytesMax), { stream: true })
