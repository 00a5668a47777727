/** Whether a topic holds dead letters. A retry topic has the same setting, but also has delays enabled. */
export const holdsDeadLetters = ({ config }: { readonly config: Readonly<Record<string, string>> }): boolean =>
  Boolean(config['ringmq.retry.of']) && config['ringmq.delay'] !== 'true'
