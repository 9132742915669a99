// The certificates of a served cluster, and its kubeconfig. They are made anew by each process.

import { existsSync, readFileSync } from 'node:fs';
import { adminLeaf } from '../../cluster/api/certificates/leaf.ts';
import { createAuthority, issueServing, issueWithNewKey } from '../../runtime/api/http/certificates.ts';
import type { KeyPair } from '../../runtime/api/http/certificates.ts';
import { writeKubeconfig } from '../../runtime/api/http/kubeconfig.ts';
import { messageOf } from '../../sdk/environment.ts';
import { BadInput } from '../world/artefact.ts';

export interface Credentials {
  readonly authority: KeyPair;
  readonly serving: KeyPair;
  readonly admin: KeyPair;
}

export const contextName = 'shoal-sim';

export async function createCredentials(): Promise<Credentials> {
  const authority = await createAuthority(contextName);
  const serving = await issueServing(authority, contextName, ['localhost'], ['127.0.0.1']);
  return { authority, serving, admin: issueWithNewKey(authority, adminLeaf) };
}

export function saveKubeconfig(path: string, { authority, admin }: Credentials, server: string): void {
  try {
    writeKubeconfig(path, authority.cert, admin, [{ name: contextName, server }], contextName);
  } catch (error) {
    throw new BadInput(`cannot write ${path}: ${(error as NodeJS.ErrnoException).code ?? messageOf(error)}`);
  }
}

/** The server of a kubeconfig that names only a simulated cluster. Null for any other file, or none. */
export function simulatedServerIn(path: string): string | null {
  try {
    const text = existsSync(path) ? readFileSync(path, 'utf8') : '';
    const servers = [...text.matchAll(/^\s*server: (\S+)/gm)].map(([, server]) => server);
    return servers.length === 1 && text.includes(`current-context: ${contextName}\n`) ? (servers[0] ?? null) : null;
  } catch {
    return null;
  }
}
