/** The choice between the light and the dark theme. The system's preference applies until the user chooses. */
import type { VNode } from 'preact'
import { Button } from './basics.tsx'

const storageKey = 'ringmq-theme'
const { dataset } = document.documentElement

export function restoreTheme (): void {
  withStorage(storage => {
    dataset.theme = storage.getItem(storageKey) ?? ''
  })
}

export function ThemeButton (): VNode {
  const toggle = (): void => {
    const system = matchMedia('(prefers-color-scheme: dark)').matches ? 'dark' : 'light'
    const next = (dataset.theme || system) === 'dark' ? 'light' : 'dark'
    const choice = dataset.theme = next === system ? '' : next
    withStorage(storage => storage.setItem(storageKey, choice))
  }
  return <Button kind='quiet' icon='theme' label='Switch between light and dark' onClick={toggle} />
}

function withStorage (use: (storage: Storage) => void): void {
  try {
    use(localStorage)
  } catch {
    // The browser forbids storage, so the choice lasts until the next reload.
  }
}
