// Three hosts for comparing with Compose: a cluster of one node, its user's computer, and one that only runs Compose.
// Each has its own Docker, so neither tool sees the other's images. Their registries serve the same files.

import { cpSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { removePodVolumes } from '../../../runtime/storage/volumes.ts';
import { busybox, makeBusybox } from '../../docker.ts';
import { until } from '../cluster.ts';
import { readyNodeCount } from '../host-client.ts';
import { patienceMs, peerOn } from '../host-cluster.ts';
import { startHosts } from '../hosts.ts';
import { releases } from './edits.ts';
import { families, registry } from './projects.ts';

export type Stage = Awaited<ReturnType<typeof startStage>>;

const serve = ['#!/bin/sh', 'printf "[%s]" "$@" >/tmp/arguments', 'trap exit TERM', 'httpd -f -p 8000 -h /www & wait'];
const dockerfileOf = (family: string, release: number): string => `FROM ${busybox}
  RUN busybox --install -s /bin; mkdir -m 777 /data /srv /cache /www; ln -s /tmp/arguments /www/index.html; \
    printf '%s\\n' '${serve.join("' '")}' >/bin/serve; chmod +x /bin/serve; \
    printf 'root:x:0:0::/root:/bin/sh\\nwww:x:33:34::/www:/bin/sh\\n' >/etc/passwd; \
    printf 'root:x:0:\\nwww:x:34:\\nmedia:x:44:www\\n' >/etc/group; \
    echo release-${release} | tee /cache/from-image >/data/from-image
  CMD ["serve"]
  ENV VERSION=${release}
  ${family === 'keeping' ? 'VOLUME /data /cache' : ''}`;

export async function startStage(shoal: readonly string[]) {
  const hosts = await startHosts({ lans: [0, 0, 0], inMemory: true });
  const [first, desk, reference] = hosts.all,
    node = peerOn(first);
  const [storage, settings, kubeconfig] = ['registry', 'registry.json', 'kubeconfig'].map((name) =>
    join(desk.dir, name),
  );
  async function close(): Promise<void> {
    await node.stop('SIGKILL');
    await removePodVolumes({ dir: join(node.dir, 'shoal'), log: console.log });
    await hosts.close();
  }
  async function makeImages(): Promise<void> {
    await makeBusybox(reference.docker);
    await until('the registry', () => reference.ok(['busybox', 'wget', '-qO-', `http://${registry}/v2/`]), patienceMs);
    for (const release of releases)
      for (const family of families) {
        const name = `${registry}/${family}:${release}`;
        await reference.ok(
          ['env', 'DOCKER_BUILDKIT=0', 'docker', 'build', '-t', name, '-'],
          dockerfileOf(family, release),
        );
        await reference.ok(['docker', 'push', name]);
      }
  }
  /** Moves a project's tags in the registry alone, as a publisher does. */
  function publish(project: string, release: number): void {
    const root = join(storage, 'docker/registry/v2/repositories');
    for (const family of families) {
      const own = join(root, project, family);
      cpSync(join(root, family), own, { recursive: true });
      for (const tag of ['latest', 'stable'])
        cpSync(join(own, `_manifests/tags/${release}`), join(own, `_manifests/tags/${tag}`), { recursive: true });
    }
  }
  try {
    writeFileSync(
      settings,
      JSON.stringify({ version: '0.1', storage: { filesystem: { rootdirectory: storage } }, http: { addr: registry } }),
    );
    for (const host of hosts.all) host.spawn(['docker-registry', 'serve', settings], join(host.dir, 'registry.log'));
    await Promise.all([node.start([...shoal, 'start']), makeImages()]);
    await until('the node', async () => (await readyNodeCount(node, node.kubeconfig)) === 1, patienceMs);
    writeFileSync(kubeconfig, readFileSync(node.kubeconfig, 'utf8').replace('//127.0.0.1:', `//${node.ip}:`));
  } catch (error) {
    await close();
    throw error;
  }
  return { node, desk, reference, router: hosts.router, kubeconfig, shoal, publish, close };
}
