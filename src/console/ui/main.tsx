/** The entry point of the web console in the browser. */
import { render, type VNode } from 'preact'
import { LocationProvider } from 'preact-iso/router'
import { guardText } from './components/text-guard.ts'
import { restoreTheme } from './components/theme.tsx'
import { watchDocument } from './state/polling.ts'
import { loginsOffered } from './state/request.ts'
import { useStore } from './state/store.ts'
import { Frame } from './frame.tsx'
import { Login } from './screens/login.tsx'
import { root } from './text/root.ts'

function Console (): VNode {
  const offered = useStore(loginsOffered)
  return <LocationProvider scope={`${root}/ui`}>
    {offered === undefined ? <Frame /> : <Login offered={offered} />}
  </LocationProvider>
}

// Make the favicon's URL absolute. Browsers would resolve the relative one anew against each screen's path.
document.querySelector<HTMLLinkElement>('link[rel=icon]')!.href = `${root}/ui/assets/icon.svg`
guardText()
restoreTheme()
watchDocument()
render(<Console />, document.getElementById('console')!)
