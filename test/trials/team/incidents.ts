// Three small sites, each with an incident that is over when its colleague opens the dashboard.

import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { virtualIP } from '../applications/stage.ts';
import { eventually } from './stage.ts';

const inWeb = (script) => `shoal compose exec -T web sh -c '${script}'`;

/** By project: the commands that begin and end its incident, and what its page must show afterwards. */
const incidents = {
  alder: { begin: inWeb('touch /data/leak'), end: 'true', shows: /out of memory/ },
  birch: {
    begin: inWeb('cat /dev/zero >/data/large'),
    end: inWeb('rm /data/large'),
    shows: /The volume data reached its size/,
  },
  cedar: {
    begin: 'TABLE=/missing shoal deploy --timeout 30s',
    end: 'shoal deploy --rollback',
    shows: /rolled back|rollback/i,
  },
};

const page = `#!/bin/sh
if head -c 8192 /dev/zero >>$TABLE/orders; then echo Status: 200 OK; else echo Status: 500 Failed; fi; echo`;
const server = `mkdir -p /www/cgi-bin; echo '${page}' >/www/cgi-bin/index.cgi; chmod +x /www/cgi-bin/*; httpd -p 80 -h /www
until rm /data/leak 2>/dev/null; do sleep 2; done
exec awk 'BEGIN { while (1) { kept[n++] = sprintf("%600000s", n); system("sleep 1") } }'`;

const fileOf = (name) => ({
  services: {
    web: {
      image: 'tools',
      init: true,
      command: ['sh', '-c', server.replaceAll('$', '$$$$')],
      environment: { TABLE: '${TABLE:-/data}' },
      mem_limit: '48m',
      volumes: ['data:/data'],
      'x-shoal': { domain: `${name}.example.test`, port: 80 },
    },
  },
  volumes: { data: { 'x-shoal': { size: '32Mi' } } },
});

const forEach = (work) => Promise.all(Object.entries(incidents).map(([name, incident]) => work(name, incident)));

export async function neighbours({ type, pebble, page: visit }) {
  await forEach(async (name) => {
    await pebble.point(`${name}.example.test`, virtualIP);
    await type(`mkdir ${name}; cd ${name}; cat >compose.yaml; shoal deploy`, {
      folder: '.',
      input: JSON.stringify(fileOf(name)),
    });
  });
  setInterval(() => forEach((name) => visit('/', `${name}.example.test`).catch(() => {})), 5_000).unref();
}

export const trouble = ({ type }) => forEach((folder, { begin }) => type(begin, { folder, code: null }));

export const repair = ({ type }) => forEach((folder, { end }) => type(end, { folder }));

export async function dashboard({ laptop, grant, ask }) {
  const names = Object.keys(incidents);
  await grant('reader', `--role view ${names.map((name) => `--namespace ${name}`).join(' ')}`);
  laptop.spawn(laptop.shell('exec shoal dashboard --no-open --kubeconfig reader.kubeconfig >link 2>&1', 'you'));
  const link = await eventually('the link', () => ask("grep -o 'http:[^ ]*code[^ ]*' link"));
  const browser = [
    'env',
    `SHOAL_SCREENSHOTS=${process.env.SHOAL_SCREENSHOTS ?? ''}`,
    process.execPath,
    join(import.meta.dirname, 'browse.ts'),
  ];
  const { overview, pages, errors } = JSON.parse(await laptop.ok([...browser, link, ...names]));
  assert.equal(errors, []);
  assert.not.match(overview, 'shop');
  for (const name of names) assert.match(pages[name], incidents[name].shows, pages[name]);
  for (const name of ['birch', 'cedar']) assert.match(pages[name], 'Errors (5xx) peak', pages[name]);
}
