// The projects of `npm run bench deploy`, and their base images, which are made of this computer's programs.

import { execFileSync } from 'node:child_process';
import { globSync, lstatSync, mkdirSync, realpathSync, symlinkSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import type { Host } from '../../test/e2e/hosts.ts';
import { sizeFrom } from '../figures.ts';

export interface Project {
  readonly name: string;
  readonly description: string;
  /** The service that is built, restarted and so on. */
  readonly service: string;
  /** A file of the folder that the service's image has at `/app/NAME`. */
  readonly source: string;
  /** `.env` sets MODE for the service. */
  readonly files: Readonly<Record<string, string | object>>;
  makeImages(desk: Host): Promise<void>;
}

const largeMegabytes = sizeFrom('MEGABYTES', 350);
const checkout = join(import.meta.dirname, '../..');

const nginxConfig = `daemon off; pid /tmp/pid; error_log stderr; events {}
http { access_log off; server { listen 8080; root /app; } }`;
const nginx = ['sh', '-c', 'echo started; exec nginx -c /etc/nginx.conf'];

/** The project that the targets are set for. */
const site: Project = {
  name: 'site',
  description: `nginx in an image of ${largeMegabytes} MB, with a domain and one dependency`,
  service: 'web',
  source: 'index.html',
  files: {
    Dockerfile: `FROM large\nCOPY index.html /app/\nCMD ${JSON.stringify(nginx)}\n`,
    'compose.yaml': {
      services: {
        web: {
          build: '.',
          expose: [8080],
          environment: { MODE: '${MODE}' },
          depends_on: ['backend'],
          'x-shoal': { domain: 'site.example.test' },
        },
        backend: { image: 'small', command: nginx, expose: [8080] },
      },
    },
  },
  async makeImages(desk) {
    const programs = { nginx: '/usr/sbin/nginx' };
    await makeImage(desk, 'small', programs);
    await makeImage(desk, 'large', programs, largeMegabytes * 1e6);
  },
};

const server = `
require('http').createServer((_, response) => response.end(process.env.MODE)).listen(3000);
process.on('SIGTERM', () => process.exit());
for (let line = 0; line < 50; line++) console.log('line', line);`;
const worker = `
setInterval(() => console.log('a job is done'), 1000);
process.on('SIGTERM', () => process.exit());`;
const httpd = (port: number): string[] => ['sh', '-c', `trap exit TERM; httpd -f -p ${port} -h /srv & wait`];

/** Nothing was tuned to this one. */
const shop: Project = {
  name: 'shop',
  description: 'Node.js, with two replicas, a health check, a worker, mounted files and a published port',
  service: 'api',
  source: 'prices.txt',
  files: {
    Dockerfile: 'FROM runtime\nWORKDIR /app\nCOPY server.js worker.js ./\nCOPY prices.txt ./\n',
    'server.js': server,
    'worker.js': worker,
    'public/index.html': 'a shop\n',
    'compose.yaml': {
      services: {
        api: {
          build: '.',
          command: ['node', 'server.js'],
          expose: [3000],
          environment: { MODE: '${MODE}' },
          deploy: { replicas: 2 },
          healthcheck: { test: ['CMD', 'wget', '-qO-', 'http://127.0.0.1:3000/'], interval: '5s' },
          depends_on: ['search', 'queue'],
        },
        worker: { build: '.', command: ['node', 'worker.js'], depends_on: ['queue'] },
        front: {
          image: 'runtime',
          command: httpd(8000),
          ports: ['8000:8000'],
          volumes: ['./public:/srv:ro'],
          depends_on: ['api'],
        },
        search: { image: 'runtime', command: httpd(9200), expose: [9200] },
        queue: { image: 'runtime', command: httpd(5672), expose: [5672] },
      },
    },
  },
  makeImages: (desk) => makeImage(desk, 'runtime', { node: process.execPath }),
};

export const projects: readonly Project[] = [site, shop];

/** An image with BusyBox, these programs and their libraries, and other files until it has `bytesMin`. */
async function makeImage(
  desk: Host,
  name: string,
  programs: Readonly<Record<string, string>>,
  bytesMin = 0,
): Promise<void> {
  const root = join(desk.dir, `image-${name}`);
  for (const folder of ['bin', 'etc', 'srv', 'tmp', 'var/log/nginx', 'var/lib/nginx'])
    mkdirSync(join(root, folder), { recursive: true });
  writeFileSync(join(root, 'etc/passwd'), 'root:x:0:0::/:/bin/sh\nnobody:x:65534:65534::/:/bin/sh\n');
  writeFileSync(join(root, 'etc/group'), 'root:x:0:\nnogroup:x:65534:\n');
  writeFileSync(join(root, 'etc/nginx.conf'), nginxConfig);
  for (const applet of ['sh', 'cat', 'true', 'wget', 'httpd']) symlinkSync('busybox', join(root, 'bin', applet));
  for (const [command, path] of Object.entries({ ...programs, busybox: '/bin/busybox' }))
    execFileSync('cp', ['--dereference', path, join(root, 'bin', command)]);
  const libraries = Object.values(programs).flatMap(
    (path) => execFileSync('ldd', [path], { encoding: 'utf8' }).match(/\/\S+/g) ?? [],
  );
  execFileSync('cp', ['--dereference', '--parents', '--target-directory', root, ...libraries]);
  // The image has no cache of the loader, which would know where else this computer keeps libraries.
  const settings = `ENV PATH=/bin LD_LIBRARY_PATH=${[...new Set(libraries.map(dirname))].join(':')}`;
  const archive = 'tar -c --hard-dereference -C "$1" . -C / --transform "s,^\\([^.]\\),opt/\\1,S" --null -T -';
  const ownBytes = Number.parseInt(execFileSync('du', ['--summarize', '--bytes', root], { encoding: 'utf8' }), 10);
  const list = ballast(bytesMin - ownBytes)
    .map((path) => `${path.slice(1)}\0`)
    .join('');
  await desk.ok(['sh', '-c', `${archive} | docker import -c "$3" - "$2"`, 'sh', root, name, settings], list);
}

/** Real files, so that they compress and unpack as an application's do: this checkout's libraries, then the system's. */
function ballast(wantedBytes: number): string[] {
  if (wantedBytes <= 0) return [];
  const chosen: string[] = [];
  let bytes = 0;
  for (const folder of [realpathSync(join(checkout, 'node_modules')), '/usr/lib']) {
    for (const path of globSync(`${folder}/**`).sort()) {
      const stats = lstatSync(path);
      if (!stats.isFile() || bytes + stats.size > wantedBytes) continue;
      chosen.push(path);
      bytes += stats.size;
      if (bytes > wantedBytes * 0.99) return chosen;
    }
  }
  throw new Error(`this computer has too few files for an image of ${largeMegabytes} MB`);
}
