// Makes Traefik's image from the program on the PATH, such as conda-forge's.

import { execFileSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import type Dockerode from 'dockerode';
import { pack } from 'tar-stream';
import { traefikImage } from '../../../runtime/admin/ingress/manifest.ts';
import { finished } from '../../docker.ts';

/** An image of one layer, which is an uncompressed tar archive. */
export interface ProgramImage {
  readonly layer: Buffer;
  readonly entrypoint: string;
}

/** It gets the name that `shoal ingress enable` uses by default. */
export const makeTraefik = async (docker: Dockerode): Promise<void> =>
  importImage(docker, await packTraefik(), traefikImage);

/** An image with nothing but this program, which is written in Go. */
export async function makeProgramImage(docker: Dockerode, name: string, image: string): Promise<void> {
  await importImage(docker, await packProgram(name, readFileSync(pathOf(name))), image);
}

/** Leaves out the debugging symbols, which are a quarter of what each engine would have to hash and unpack. */
export function packTraefik(): Promise<ProgramImage> {
  const dir = mkdtempSync(join(tmpdir(), 'shoal-traefik-'));
  try {
    execFileSync('strip', ['-o', join(dir, 'traefik'), pathOf('traefik')]);
    return packProgram('traefik', readFileSync(join(dir, 'traefik')));
  } finally {
    rmSync(dir, { recursive: true });
  }
}

const pathOf = (name: string): string =>
  execFileSync('sh', ['-c', 'command -v "$0"', name], { encoding: 'utf8' }).trim();

async function packProgram(name: string, program: Buffer): Promise<ProgramImage> {
  const files = pack();
  files.entry({ name, mode: 0o755 }, program);
  // A position-independent build needs the loader, though no library.
  const loader = /\/lib\w*\/ld-[\w.-]+/.exec(program.toString('latin1', 0, 8_192))?.[0];
  if (loader !== undefined) files.entry({ name: loader.slice(1), mode: 0o755 }, readFileSync(loader));
  files.finalize();
  return { layer: Buffer.concat(await Array.fromAsync(files)), entrypoint: `/${name}` };
}

async function importImage(docker: Dockerode, { layer, entrypoint }: ProgramImage, repo: string): Promise<void> {
  const options = { repo, changes: [`ENTRYPOINT ["${entrypoint}"]`] };
  await finished(docker, await docker.importImage(Readable.from(layer), options));
}
