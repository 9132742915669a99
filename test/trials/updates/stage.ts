// A cluster with Traefik, on which a compose project is deployed. Its sites have Traefik's default certificate.

import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { pack } from 'tar-stream';
import { finished } from '../../docker.ts';
import { shoalCommand, startHostCluster } from '../../e2e/host-cluster.ts';
import { makeTraefik } from '../acme/traefik.ts';

/** `release` is the checkout of Shoal to run, by default this one. */
export async function startSites({ release, ...hosts }) {
  const command = release ? [process.execPath, join(release, 'runtime/cli/shoal.ts')] : shoalCommand;
  const cluster = await startHostCluster({ ...hosts, inMemory: true, shoal: command });
  const first = cluster.peer(1);
  const shoal = (...args) => first.ok([...command, ...args, '--kubeconfig', first.kubeconfig]);
  const file = join(first.dir, 'shop', 'compose.yaml');

  return {
    cluster,
    async enableIngress() {
      await Promise.all(cluster.peers.map(({ docker }) => makeTraefik(docker)));
      await shoal('ingress', 'enable');
    },
    /** `files` has the host's file for each path in the image, and `texts` the content of others. */
    async makeImage(repo, files, texts = {}) {
      for (const { docker } of cluster.peers) {
        const archive = pack();
        for (const [name, path] of Object.entries(files)) archive.entry({ name, mode: 0o755 }, readFileSync(path));
        for (const [name, text] of Object.entries(texts)) archive.entry({ name }, text);
        archive.finalize();
        await finished(docker, await docker.importImage(Readable.from(archive), { repo }));
      }
    },
    deploy(services) {
      mkdirSync(join(first.dir, 'shop'), { recursive: true });
      writeFileSync(file, JSON.stringify({ services }));
      return shoal('deploy', '-f', file, '--yes');
    },
  };
}
