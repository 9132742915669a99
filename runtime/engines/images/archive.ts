// The images that Shoal brings along, as archives that `docker load` (and Podman) takes: the sandbox that
// holds a pod's namespaces, and the example's page. Made of `tiny.ts` alone, so no registry is needed for
// them.
// What always holds: the same bytes on every machine of one architecture, so one image id.

import { createHash } from 'node:crypto';
import { pack } from 'tar-stream';
import { hostArchitecture } from '../../host/architecture.ts';
import { moverProgram } from './mover.ts';
import { tinyProgram } from './tiny.ts';

export interface BuiltinImage {
  readonly name: string;
  /** Runs `/tiny` with these arguments. */
  readonly entrypoint: readonly string[];
  readonly command: readonly string[];
  /** The image's only file, by architecture, if that is not `tiny`. The entrypoint names it. */
  readonly program?: Readonly<Record<string, string>>;
}

export const sandboxImage: BuiltinImage = { name: 'shoal.dev/sandbox:1', entrypoint: ['/tiny'],
  command: ['pause'] };
export const helloImage: BuiltinImage = { name: 'shoal.dev/hello:1', entrypoint: ['/tiny', 'hello'],
  command: ['8080'] };
export const moverImage: BuiltinImage = { name: 'shoal.dev/mover:1', entrypoint: ['/mover'],
  command: ['hold', '/data'], program: moverProgram };
/** These also run as plain processes. The mover doesn't: it needs a file system of its own, as the pods that it serves do. */
export const processImages: readonly BuiltinImage[] = [sandboxImage, helloImage];
export const builtinImages: readonly BuiltinImage[] = [...processImages, moverImage];

/** Docker's name of this machine's architecture, as far as `tiny` was compiled for it. */
export function architecture(): string | null {
  const name = hostArchitecture();
  return name in tinyProgram ? name : null;
}

/** The program's bytes for an architecture named as Docker names it. */
export function tinyBytes(arch: string, program = tinyProgram): Buffer {
  const text = program[arch];
  if (text === undefined) throw new Error(`Shoal's own images are not built for ${arch}, only for `
    + `${Object.keys(tinyProgram).join(' and ')}`);
  return Buffer.from(text, 'base64');
}

/** An archive in the format of `docker save`, the image's id in the classic store, and its layer's digest. */
export interface ImageArchive { archive: Buffer; id: string; layer: string }

export async function imageArchive(image: BuiltinImage, arch: string): Promise<ImageArchive> {
  const layer = await tar([{ name: image.entrypoint[0]?.slice(1) ?? 'tiny', data: tinyBytes(arch, image.program),
    mode: 0o755 }]);
  return layerArchive(image.name, layer, arch, { Entrypoint: image.entrypoint, Cmd: image.command, WorkingDir: '/' });
}

/** An image of one layer. `settings` has the command, the environment and so on. */
export async function layerArchive(name: string, layer: Buffer, arch: string, settings: object): Promise<ImageArchive> {
  const config = Buffer.from(JSON.stringify({
    architecture: arch, os: 'linux', created: '1970-01-01T00:00:00Z',
    config: settings,
    rootfs: { type: 'layers', diff_ids: [`sha256:${sha256(layer)}`] },
    history: [{ created: '1970-01-01T00:00:00Z', created_by: 'shoal' }],
  }));
  const digest = sha256(config);
  const manifest = [{ Config: `${digest}.json`, RepoTags: [name], Layers: ['layer/layer.tar'] }];
  const archive = await tar([
    { name: `${digest}.json`, data: config, mode: 0o644 },
    { name: 'layer/layer.tar', data: layer, mode: 0o644 },
    { name: 'manifest.json', data: Buffer.from(JSON.stringify(manifest)), mode: 0o644 },
  ]);
  return { archive, id: `sha256:${digest}`, layer: `sha256:${sha256(layer)}` };
}

function sha256(data: Buffer): string { return createHash('sha256').update(data).digest('hex'); }

async function tar(files: readonly { name: string; data: Buffer; mode: number }[]): Promise<Buffer> {
  const out = pack();
  for (const { name, data, mode } of files) out.entry({ name, mode, mtime: new Date(0), uid: 0, gid: 0 },
    data);
  out.finalize();
  const chunks: Buffer[] = [];
  for await (const chunk of out) chunks.push(chunk as Buffer);
  return Buffer.concat(chunks);
}
