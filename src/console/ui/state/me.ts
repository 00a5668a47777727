/** The current user's identity, which the `Frame` component loads and provides to all screens. */
import { createContext } from 'preact'
import { useContext } from 'preact/hooks'
import type { Me } from '../../api/schemas/clients.ts'
import { mayHave } from './denials.ts'

export const MeContext = createContext<Me | undefined>(undefined)

export function useMe (): Me {
  return useContext(MeContext)!
}

export const hasLogin = ({ mechanism }: Me): boolean => mechanism !== 'none' && mechanism !== 'listener'

/** Returns the curl arguments that log in as the current user. Given only a user name, curl asks for the password. */
export function curlLogin (me: Me): string[] {
  if (!hasLogin(me)) return []
  if (me.mechanism === 'certificate') return ['--cert', 'client.pem', '--key', 'client.key']
  return me.mechanism === 'OAUTHBEARER' ? ['--oauth2-bearer', 'TOKEN'] : ['-u', me.principal.replace(/^User:/, '')]
}

export const maySeeCluster = (me: Me): boolean => mayHave(me, 'Describe', 'cluster')
