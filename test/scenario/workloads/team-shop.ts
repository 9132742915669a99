// A compose project on a simulated server, whose files the real Compose reads. Deployers differ in their `.env`.

import { mkdtempSync, realpathSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { get } from '../../../cluster/state/query.ts';
import { withShop } from './deployed-shop.ts';
import { realCompose } from '../../week/programs.ts';

export const shopFile = `name: shop
services:
  web:
    image: shop/web:\${TAG:-1}
    expose: [80]
    environment:
      SIGNING_KEY: \${SIGNING_KEY}
      DATABASE: postgres://shop:\${DB_PASSWORD:-example}@db
    x-shoal:
      domain: \${DOMAIN:-web.example.com}
      password: \${LOGIN:-false}
  db:
    image: shop/db:1
    expose: [5432]
    environment: ['PASSWORD=\${DB_PASSWORD:-example}']
    volumes: ['data:/data']
volumes:
  data: {x-shoal: {class: local}}
`;

/** Deploys `file` with the `.env` of `variables`, and then runs `play`. */
export async function withTeamShop({ file = shopFile, variables, files = {} }, play) {
  const dir = realpathSync(mkdtempSync(join(tmpdir(), 'shoal-team-')));
  const write = (name, text) => writeFileSync(join(dir, name), text);
  const useVariables = (values) =>
    write(
      '.env',
      Object.entries(values)
        .map(([name, value]) => `${name}=${value}\n`)
        .join(''),
    );
  const inFolder = (line) => line.replace(/^(deploy|compose)/, `$1 -f ${dir}/compose.yaml`);
  for (const [name, text] of Object.entries({ ...files, 'compose.yaml': file })) write(name, text);
  useVariables(variables);

  function teamShopOf(shop) {
    const object = (resource, name) => get(shop.cluster.state(), `${resource}/shop/${name}`);
    const podOf = (service) => object('apps/deployments', service).spec.template.spec;
    const secret = (name) =>
      Object.fromEntries(
        Object.entries(object('core/secrets', name).data ?? {}).map(([key, text]) => [
          key,
          Buffer.from(text, 'base64').toString(),
        ]),
      );
    const send = (method, path, body, contentType = 'application/json') =>
      new Promise((answer, broken) =>
        shop.cluster.deliver(1, { method, path, contentType, body: body && JSON.stringify(body) }, { answer, broken }),
      );
    return {
      ...shop,
      dir,
      write,
      useVariables,
      object,
      podOf,
      secret,
      send,
      environmentOf: (service) => secret(podOf(service).containers[0].envFrom[0].secretRef.name),
      succeeds: (line, answer) => shop.succeeds(inFolder(line), realCompose, [], answer),
      succeedsWith: (name, line) => shop.succeeds(`${line} -f ${dir}/${name}`, realCompose),
      fails: (line, answer) => shop.fails(inFolder(line), realCompose, [], answer),
      succeedsAsTyped: (line) => shop.succeeds(line, realCompose),
      failsAsTyped: (line) => shop.fails(line, realCompose),
      killedAfter: (match, line) => shop.killedAfter(match, inFolder(line), realCompose),
    };
  }
  try {
    await withShop(realCompose, (shop) => play(teamShopOf(shop)), { firstLine: inFolder('deploy') });
  } finally {
    rmSync(dir, { recursive: true });
  }
}
