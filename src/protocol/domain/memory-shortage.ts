/** The text of a refusal for lack of memory. Its error codes have other causes too, so only the text identifies it. */
const shortage = 'is short of memory'

export const memoryShortageText = (broker: string): string =>
  `broker ${broker} ${shortage}; let workers and consumers catch up, delete what is unused, or raise its memory limit`

export const isMemoryShortage = (text: string | null | undefined): boolean => text?.includes(shortage) === true
