// Calls to the volumes port.

import { volumeLimits } from '../../../../cluster/limits/volumes.ts';
import type { VolumeCall, VolumeReply } from '../../../../cluster/ports/volumes.ts';
import type { PeerServices } from '../../../core/services.ts';

export const hasVolumesPort = ({ host }: PeerServices): boolean => host?.ports.volumes !== undefined;

export const writesEtcFiles = ({ host }: PeerServices): boolean =>
  host?.ports.dns !== undefined && host.ports.volumes !== undefined && host.ports.volumes.skipsEtcFiles !== true;

export function callVolumes({ host }: PeerServices, call: VolumeCall, done: (reply: VolumeReply) => void): void {
  if (host?.ports.volumes === undefined) return done({ ok: false, message: 'this peer has no volumes port' });
  const op = host.expect('volumes', volumeLimits.callTimeoutMs, (reply) =>
    done(reply ?? { ok: false, message: "timed out waiting for the node's file system" }),
  );
  host.ports.volumes.call(op, call);
}

/** Makes each request's call, and passes each reply to `each`. With no requests, `done` is called at once. */
export function callEach<Request extends { readonly call: VolumeCall }>(
  services: PeerServices,
  requests: readonly Request[],
  each: (request: Request, reply: VolumeReply) => void,
  done: () => void,
  send = callVolumes,
): void {
  let pending = requests.length;
  if (pending === 0) done();
  for (const request of requests) {
    send(services, request.call, (reply) => {
      each(request, reply);
      pending -= 1;
      if (pending === 0) done();
    });
  }
}
