// `shoal leave`: takes the peer that is asked, or the one that is named, out of the cluster.
// What always holds: a peer that may be alive leaves only where somebody typed its name, or said --yes.

import type { PeerStatus } from '../../../actors/member/status/status.ts';
import { owningPeer } from '../../api/http/revocation.ts';
import { agreed } from '../../client/ask.ts';
import { localWorker } from '../../client/kubeconfig-choice.ts';
import { openClient, openLocalClient } from '../../client/requests.ts';
import type { RawClient, ClientFlags } from '../../client/requests.ts';
import { renewCertificate } from '../certs/certs.ts';
import { findCredentials } from '../certs/credentials.ts';
import { forgetMember, savedContexts } from '../saved-contexts.ts';
import { requestLeave } from '../../client/leave.ts';
import { computer } from '../../client/computer.ts';
import type { WriteGuard } from '../../client/transport.ts';

export type LeaveFlags = ClientFlags & { readonly yes?: boolean; readonly force?: boolean };

export async function leave(name: string | undefined, flags: LeaveFlags, isConfirmed = false, guard?: WriteGuard): Promise<void> {
  const dir = localWorker(flags), own = dir === null ? undefined : (await import('../../peer/settings.ts')).readSettings(dir)?.name;
  if (dir !== null && own !== undefined && (name ?? own) === own) return removeWorker(openLocalClient(dir), own, true, flags);
  // Without a name the peer that answers leaves, so the request must not fail over to another.
  const client = openClient(name === undefined ? { ...flags, server: openClient(flags).server } : flags, guard);
  const status = await client.json<PeerStatus>('GET', '/shoal/v1/status'), wanted = name ?? status.name;
  const worker = status.workers?.find((each) => each.name === wanted);
  if (worker !== undefined) return removeWorker(client, wanted, !isConfirmed && worker.liveness !== 'dead', flags, worker.id);
  const member = status.members.find((each) => each.name === wanted);
  const credentials = findCredentials(flags), contexts = savedContexts(flags);
  const revokesCaller = credentials !== null && !credentials.managed && owningPeer(credentials.certificate) === member?.id;
  if (flags.yes !== true && !isConfirmed && member !== undefined && member.liveness !== 'dead') {
    await agreed(wanted, removalWarning(wanted));
  }
  if (revokesCaller) {
    await renewCertificate(flags).catch(async ({ message }: Error) => {
      computer().console.error(`${credentials.path} was copied from ${wanted} and will be revoked. It could not be renewed: ${message}`);
      if (flags.yes !== true) await agreed(wanted, '');
    });
  }
  computer().console.log(await requestLeave(client, { ...name !== undefined && { name }, id: member?.id ?? '', ...flags.force === true && { force: true } }, member?.name));
  computer().console.error(member?.liveness === 'alive'
    ? 'It erases its keys, and its kubeconfig is revoked. If they may have been copied, run `shoal certs rotate`.'
    : 'Its kubeconfig is revoked, but its disk still holds the CA key, the token keys and all Secrets. '
      + 'Unless you can wipe that disk, run `shoal certs rotate` and change your Secrets.');
  forgetMember(contexts, wanted, status);
}

async function removeWorker(client: RawClient, name: string, mayBeAlive: boolean, { yes, force }: LeaveFlags, id?: string): Promise<void> {
  if (yes !== true && mayBeAlive) await agreed(name, removalWarning(name));
  computer().console.log(await requestLeave(client, { name, id, ...force === true && { force } }, name));
  computer().console.error('It held no key of the cluster, so nothing needs to be rotated. If it was stolen, change the Secrets that its pods used.');
}

const removalWarning = (name: string): string =>
  `${name} will be removed from the cluster permanently, along with its pods. To move them first, run \`kubectl drain ${name}\`. `;
