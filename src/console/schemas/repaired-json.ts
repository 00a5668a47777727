/** Searches of plain JSON use this too, so it imports no codec. */

/** Quotes the numbers that Python writes although JSON lacks them. */
export function repaired (text: string): string {
  let isInString = false
  return text.replace(/\\.|"|(NaN|-?Infinity)(?=\s*[,\]}])/g, (token, number?: string) => {
    if (token === '"') isInString = !isInString
    return isInString || number === undefined ? token : `"${number}"`
  })
}
