// A small web application for the tests on several hosts, and clients for it.

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { isDeepStrictEqual } from 'node:util';
import * as assert from 'uvu/assert';
import { busybox } from '../../docker.ts';
import { until } from '../cluster.ts';

/** `/` answers with the pod's name, `/cgi-bin/from` with the client's address, and `/large` with a megabyte. */
const serve = `
  /bin/busybox --install -s /bin
  mkdir -p /tmp/cgi-bin; cd /tmp
  hostname > index.html; : > ready
  head -c 1000000 /dev/zero > large
  printf '#!/bin/sh\\necho; echo $REMOTE_ADDR' > cgi-bin/from; chmod +x cgi-bin/from
  exec httpd -f -p 0.0.0.0:8080`;

export function webSpec(container = {}, spec = {}) {
  const ports = [{ name: 'http', containerPort: 8080 }];
  const containers = [{ name: 'web', image: busybox, command: ['sh', '-c', serve], ports, ...container }];
  return { terminationGracePeriodSeconds: 1, containers, ...spec };
}

/** The pod APP-N, on host N. */
export function webPod(app, n, container = {}) {
  const metadata = { name: `${app}-${n}`, labels: { app } };
  const spec = webSpec(container, { nodeName: `host-${n}`, tolerations: [{ operator: 'Exists' }] });
  return { apiVersion: 'v1', kind: 'Pod', metadata, spec };
}

export function service(name, app, spec = {}, port = {}) {
  const ports = [{ name: 'http', port: 80, targetPort: 'http', ...port }];
  return { apiVersion: 'v1', kind: 'Service', metadata: { name }, spec: { selector: { app }, ports, ...spec } };
}

/** Runs the host's programs in a pod's network namespace. Unlike `kubectl exec`, it needs no running peer. */
export async function insidePod(cluster, pod) {
  const host = cluster.peers.find(({ name }) => name === pod.spec.nodeName);
  const label = [`dev.shoal.pod.uid=${pod.metadata.uid}`, 'dev.shoal.kind=sandbox'];
  const [{ Id }] = await host.docker.listContainers({ filters: { label } });
  const { State } = await host.docker.getContainer(Id).inspect();
  const enter = ['nsenter', `--net=/proc/${State.Pid}/ns/net`];
  return {
    name: pod.metadata.name,
    ip: pod.status.podIP,
    sandbox: Id,
    ok: (command) => host.ok([...enter, ...command]),
    spawn: (command) => host.spawn([...enter, ...command]),
  };
}

/**
 * The distinct answers to some requests, sorted. A failure ends the series and shows as `refused` or `no answer`.
 * With 60 requests, the chance of missing one of three endpoints is 1 in 10 billion.
 */
export async function answers(client, url, { times = 1, seconds = 5 } = {}) {
  const script = 'for i in $(seq $1); do timeout $2 busybox wget -qO- "http://$0" 2>&1 || exit 0; done; echo done';
  const lines = (await client.ok(['sh', '-c', script, url, String(times), String(seconds)])).split('\n');
  // The shell reports a program that BusyBox's `timeout` has ended.
  const found = lines.filter((line) => !/^(|done|Terminated|wget:.*)$/.test(line));
  if (lines.at(-1) !== 'done') found.push(lines.at(-1).includes('refused') ? 'refused' : 'no answer');
  return [...new Set(found)].sort();
}

/** Waits until `look` returns `expected`. */
export async function eventually(what, look, expected) {
  let last;
  const matches = async () => isDeepStrictEqual((last = await look().catch(String)), expected) || sleep(200, false);
  await until(what, matches, 60_000).catch(() => assert.equal(last, expected, what));
}

export function expectAnswers(client, url, expected, times = expected.length > 1 ? 60 : 1) {
  return eventually(`${url} from ${client.name}`, () => answers(client, url, { times, seconds: 1 }), expected);
}

/** A Deployment, StatefulSet or DaemonSet whose pods carry the label app=NAME. */
export function workload(kind, name, podSpec, spec = {}) {
  const labels = { app: name },
    selector = { matchLabels: labels },
    template = { metadata: { labels }, spec: podSpec };
  return { apiVersion: 'apps/v1', kind, metadata: { name }, spec: { selector, template, ...spec } };
}

/**
 * Asks `kubernetes.default` who the pod is, with the token and CA certificate that are mounted in it.
 * The host's kubectl makes the request from the pod's network, since busybox can't verify a certificate.
 */
export async function whoAmI(host, pod) {
  const exec = (...command) => host.kubectl('exec', pod.name, '--', ...command);
  const mounted = '/var/run/secrets/kubernetes.io/serviceaccount',
    name = 'kubernetes.default.svc.cluster.local';
  const [token, ca, lookup] = await Promise.all([
    exec('cat', `${mounted}/token`),
    exec('cat', `${mounted}/ca.crt`),
    exec('busybox', 'nslookup', '-type=a', name),
  ]);
  const caFile = join(host.dir, 'pod-ca.crt'),
    review = join(host.dir, 'review.json');
  writeFileSync(caFile, ca);
  writeFileSync(review, JSON.stringify({ apiVersion: 'authentication.k8s.io/v1', kind: 'SelfSubjectReview' }));
  const answer = await pod.ok([
    'kubectl',
    '--kubeconfig=/dev/null',
    `--server=https://${lookup.split(' ').at(-1)}`,
    `--tls-server-name=${name}`,
    `--certificate-authority=${caFile}`,
    `--token=${token}`,
    'create',
    '--raw',
    '/apis/authentication.k8s.io/v1/selfsubjectreviews',
    '-f',
    review,
  ]);
  return JSON.parse(answer).status.userInfo.username;
}

export const node = (script, ...args) => [process.execPath, '-e', script, ...args.map(String)];

/** Prints the first address of each name, or the error's code. */
export const resolve = (server, ...names) =>
  node(
    `const [server, ...names] = process.argv.slice(1);
  const resolver = new (require('dns').promises.Resolver)({ timeout: 6000, tries: 1 });
  resolver.setServers([server]);
  Promise.all(names.map((name) => resolver.resolve4(name).then(([ip]) => ip, ({ code }) => code)))
    .then((all) => console.log(all.join(' ')))`,
    server,
    ...names,
  );

export const gatewayOf = ({ ip }) => ip.replace(/\d+$/, '1');
