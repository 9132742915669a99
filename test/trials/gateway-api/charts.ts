// Two published Helm charts with HTTPRoutes, and images for them from Debian's builds of their programs.

import { execFileSync } from 'node:child_process';
import { cpSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { finished } from '../../docker.ts';
import { librariesOf } from '../../e2e/system-libraries.ts';

/** Alertmanager starts only once it has looked up its peers, and the test hosts have no upstream DNS to deny them. */
const peers = [0, 1].map((index) => `alerts-alertmanager-${index}.alerts-alertmanager-headless`);
const unclustered = ['hostAliases[0].ip=127.0.0.1', `hostAliases[0].hostnames={${peers}}`];

export const charts = [
  {
    namespace: 'alerts',
    chart: 'alertmanager',
    program: 'prometheus-alertmanager',
    page: '/api/v2/status',
    text: /"cluster":/,
    // Its image would need a second program, and its claim more time than the rest of the trial.
    values: [
      'replicaCount=2',
      'podAntiAffinity=hard',
      'configmapReload.enabled=false',
      'persistence.enabled=false',
      ...unclustered,
    ],
  },
  {
    namespace: 'push',
    chart: 'prometheus-pushgateway',
    program: 'prometheus-pushgateway',
    page: '/metrics',
    text: /pushgateway_build_info/,
    values: [],
  },
].map((each) => ({ ...each, host: `${each.namespace}.example.test`, image: `shoal.test/${each.program}` }));

export function helmArgs(folder, { namespace, chart, host, image, values }) {
  const route = [
    'enabled=true',
    `hostnames={${host}}`,
    'parentRefs[0].namespace=shoal-ingress',
    'parentRefs[0].name=shoal',
  ];
  const all = [
    ...values,
    `image.repository=${image}`,
    'image.tag=debian',
    ...route.map((each) => `route.main.${each}`),
  ];
  const place = ['-n', namespace, '--create-namespace'];
  return ['install', namespace, join(folder, chart), ...place, ...all.flatMap((value) => ['--set', value])];
}

export async function makeImages(folder, engines) {
  for (const { program, image } of charts) {
    const root = mkdtempSync(join(tmpdir(), 'shoal-chart-'));
    const path = `/usr/bin/${program}`;
    try {
      for (const part of [path, '/usr/share/prometheus'])
        cpSync(join(folder, 'programs', part), join(root, part), { recursive: true, verbatimSymlinks: true });
      for (const library of librariesOf([join(root, path)]))
        cpSync(library, join(root, library), { dereference: true });
      // The charts run their programs as nobody.
      const archive = execFileSync('tar', ['-cC', root, '--mode', 'a+rX', '.'], { maxBuffer: 2 ** 28 });
      const options = { repo: `${image}:debian`, changes: [`ENTRYPOINT ["${path}"]`] };
      for (const docker of engines) await finished(docker, await docker.importImage(Readable.from([archive]), options));
    } finally {
      rmSync(root, { recursive: true });
    }
  }
}
