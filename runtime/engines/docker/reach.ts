// How close the engine is to this process, and a way to reach pods when their addresses are not routable from here.

import type Dockerode from 'dockerode';
import { existsSync } from 'node:fs';
import { release } from 'node:os';
import { Transform } from 'node:stream';
import type { Duplex } from 'node:stream';
import { overlaps, parseSubnet } from '../../../cluster/objects/values/ipv4.ts';
import type { Backend } from '../../../cluster/ports/traffic.ts';
import { joinStreams } from '../../host/join-streams.ts';
import type { EngineReach } from '../../network/engine-reach.ts';
import { readRoutes } from '../../network/podnetwork/host.ts';
import { label } from '../shared/labels.ts';

interface EngineInfo {
  readonly KernelVersion?: string;
  readonly OperatingSystem?: string;
  readonly DockerRootDir?: string;
  readonly SecurityOptions?: readonly string[] | null;
}

function isRootless(info: EngineInfo): boolean {
  return info.SecurityOptions?.includes('name=rootless') === true;
}

/** What the engine shares with this machine. Null if the engine doesn't answer. */
export async function inspectReach(docker: Dockerode): Promise<EngineReach | null> {
  const info = await (docker.info() as Promise<EngineInfo>).catch(() => null);
  if (info === null) return null;
  const sharesKernel =
    info.KernelVersion === release() &&
    info.OperatingSystem !== 'Docker Desktop' &&
    !isRootless(info) &&
    existsSync(info.DockerRootDir ?? '');
  const bridge = await docker
    .getNetwork('bridge')
    .inspect()
    .catch(() => null);
  const [subnet = null] = bridge?.IPAM?.Config?.flatMap((range) => parseSubnet(range.Subnet ?? '') ?? []) ?? [];
  const routable =
    sharesKernel &&
    subnet !== null &&
    readRoutes().some(({ to, via }) => via === null && to.prefix === subnet.prefix && overlaps(to, subnet));
  return { sharesKernel, subnet, routable, dial: (backend) => dial(docker, backend) };
}

/** Looks among the sandboxes of all peers, because those of `shoal dev` share an engine. */
async function dial(docker: Dockerode, { ip, port }: Backend): Promise<Duplex> {
  const sandboxes = await docker.listContainers({ filters: { label: [`${label.kind}=sandbox`] } });
  const sandbox = sandboxes.find(({ NetworkSettings }) =>
    Object.values(NetworkSettings.Networks).some(({ IPAddress }) => IPAddress === ip),
  );
  if (sandbox === undefined) throw new Error(`no pod has the address ${ip}`);
  const exec = await docker
    .getContainer(sandbox.Id)
    .exec({ Cmd: ['/tiny', 'dial', String(port), ip], AttachStdin: true, AttachStdout: true });
  const stream = await exec.start({ hijack: true, stdin: true });
  const connection = joinStreams(stream.pipe(stripFrameHeaders()), stream);
  return connection.on('close', () => stream.destroy());
}

/** The engine sends output in frames, each with an 8-byte header that ends in the payload's length. */
function stripFrameHeaders(): Transform {
  let pending: Buffer = Buffer.alloc(0);
  return new Transform({
    transform(chunk: Buffer, _, done) {
      pending = Buffer.concat([pending, chunk]);
      while (pending.length >= 8 && pending.length >= 8 + pending.readUInt32BE(4)) {
        const end = 8 + pending.readUInt32BE(4);
        this.push(pending.subarray(8, end));
        pending = pending.subarray(end);
      }
      done();
    },
  });
}
