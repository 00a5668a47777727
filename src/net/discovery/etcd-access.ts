/**
 * Reads the certificates and the password for etcd. They are read for each use, which is seconds apart, so replacing
 * a file needs no restart.
 */
import { readFile } from 'node:fs/promises'
import type { BrokerConfig } from '../../config/config.ts'
import { securitySettings } from '../../config/security-settings.ts'
import { Secret } from '../../base/secret.ts'

type FileSetting = 'etcdCaFile' | 'etcdCertFile' | 'etcdKeyFile' | 'etcdPasswordFile'
/** The settings for TLS and for logging in to etcd. An absent setting is treated as an empty one. */
export type EtcdAccess = Partial<Pick<BrokerConfig, FileSetting | 'etcdUser'>>

/** Returns the TLS options for etcd. Its certificate is verified even if NODE_TLS_REJECT_UNAUTHORIZED is 0. */
export async function tlsOptionsOf (access: EtcdAccess) {
  const [ca, cert, key] = await Promise.all(
    (['etcdCaFile', 'etcdCertFile', 'etcdKeyFile'] as const).map(async setting => await read(access, setting))
  )
  return { ca, cert, key, rejectUnauthorized: true, allowPartialTrustChain: ca !== undefined }
}

/** Returns the password without the line break that an editor appends. */
export async function passwordOf (access: EtcdAccess): Promise<Secret> {
  return new Secret((await read(access, 'etcdPasswordFile'))!.replace(/\r?\n$/, ''))
}

async function read (access: EtcdAccess, setting: FileSetting): Promise<string | undefined> {
  const { [setting]: path = '' } = access
  if (path === '') return undefined
  const { key } = securitySettings[setting]
  const bytes = await readFile(path).catch(({ code }: NodeJS.ErrnoException) => {
    throw new Error(`${key} ${path} cannot be read (${code})`)
  })
  // Use TextDecoder, because it drops a leading byte order mark.
  const text = new TextDecoder().decode(bytes)
  // Reject an empty file. Node would treat an empty CA as unset, and trust the public authorities instead.
  if (text.trim() === '') throw new Error(`${key} ${path} is empty`)
  return text
}
