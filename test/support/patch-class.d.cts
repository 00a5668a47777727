export function patchClass<Class> (name: string, patch: (patched: Class) => void): void
