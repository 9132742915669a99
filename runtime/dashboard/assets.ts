// The dashboard's static files. They hold nothing about the cluster, so they are served without authentication.

import { readFileSync } from 'node:fs';
import { join } from 'node:path';

export interface Asset {
  readonly headers: Readonly<Record<string, string>>;
  readonly body: Uint8Array;
}

export const securityHeaders = {
  'content-security-policy': [
    "default-src 'none'",
    "script-src 'self'",
    "style-src 'self'",
    "img-src 'self'",
    "connect-src 'self'",
    "base-uri 'none'",
    "form-action 'none'",
    "frame-ancestors 'none'",
    "require-trusted-types-for 'script'",
  ].join('; '),
  'cross-origin-opener-policy': 'same-origin',
  'cross-origin-resource-policy': 'same-origin',
  'x-content-type-options': 'nosniff',
  'referrer-policy': 'same-origin',
  'cache-control': 'no-store',
} as const;

const contentTypes: ReadonlyMap<string, string> = new Map([
  ['index.html', 'text/html'],
  ['main.js', 'text/javascript'],
  ['style.css', 'text/css'],
  ['icon.svg', 'image/svg+xml'],
]);

let files: Promise<ReadonlyMap<string, Uint8Array>> | undefined;

/** `path` is relative to the page. Returns null if there is no such file. */
export async function findAsset(path: string): Promise<Asset | null> {
  const name = path === '' ? 'index.html' : path;
  const type = contentTypes.get(name);
  if (type === undefined) return null;
  files ??= loadFiles();
  const body = (await files).get(name);
  return body === undefined
    ? null
    : { headers: { ...securityHeaders, 'content-type': `${type}; charset=utf-8` }, body };
}

async function loadFiles(): Promise<ReadonlyMap<string, Uint8Array>> {
  if (import.meta.url.endsWith('.ts')) {
    const { bundleDashboard } = await import('./bundle.ts');
    return (await bundleDashboard()).files;
  }
  return new Map(
    [...contentTypes.keys()].map((name) => [name, readFileSync(join(import.meta.dirname, 'public', name))]),
  );
}
