// Makes Traefik's image from the program on the PATH, such as conda-forge's.

import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { Readable } from 'node:stream';
import type Dockerode from 'dockerode';
import { pack } from 'tar-stream';
import { traefikImage } from '../../../runtime/admin/ingress/manifest.ts';
import { finished } from '../../docker.ts';

/** It gets the name that `shoal ingress enable` uses by default. */
export const makeTraefik = (docker: Dockerode): Promise<void> => makeProgramImage(docker, 'traefik', traefikImage);

/** An image with nothing but this program, which is written in Go. */
export async function makeProgramImage(docker: Dockerode, name: string, image: string): Promise<void> {
  const files = pack();
  const path = execFileSync('sh', ['-c', 'command -v "$0"', name], { encoding: 'utf8' }).trim();
  const program = readFileSync(path);
  files.entry({ name, mode: 0o755 }, program);
  // A position-independent build needs the loader, though no library.
  const loader = /\/lib\w*\/ld-[\w.-]+/.exec(program.toString('latin1', 0, 8_192))?.[0];
  if (loader !== undefined) files.entry({ name: loader.slice(1), mode: 0o755 }, readFileSync(loader));
  files.finalize();
  const options = { repo: image, changes: [`ENTRYPOINT ["/${name}"]`] };
  await finished(docker, await docker.importImage(Readable.from(files), options));
}
