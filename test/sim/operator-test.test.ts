// `sim operator` as a user runs it: on the example operator, and on programs that misbehave.

import { execFile, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer, Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { freePort } from '../../runtime/host/free-port.ts';
import { followOutput } from '../../sim/operator/output.ts';

const folder = mkdtempSync(join(tmpdir(), 'shoal-operator-'));
test.after(() => rmSync(folder, { recursive: true, force: true }));

const command = (...args) => [
  'sim/main.ts',
  'operator',
  'examples/operator/scenario.yaml',
  '--out',
  folder,
  '--settle',
  '500ms',
  ...args,
];
const simTest = (...args) =>
  new Promise((done) => {
    execFile(process.execPath, command(...args), (error, out, err) => done({ status: error?.code ?? 0, out, err }));
  });
const hasPython = spawnSync('python3', ['-c', 'import ssl']).status === 0;
const withPython = hasPython ? test : test.skip;

/** The example, slow to start after its crash. Other faults expose the same bug, and their runs then end sooner. */
const slowAfterCrash = `
import sys, time; sys.path.insert(0, 'examples/operator')
import kube
if kube.request('GET', '/api/v1/namespaces/default/secrets/orders'):
    while time.process_time() < 8: pass
import buggy`;

withPython("the example's bug is found, and its plan passes once the bug is fixed (needs python3)", async () => {
  const buggy = await simTest(
    '--fail-fast',
    '--repeat',
    '1',
    '--budget',
    '1h',
    '--',
    'python3',
    '-B',
    '-c',
    slowAfterCrash,
  );
  assert.is(buggy.status, 1, buggy.err);
  assert.match(
    buggy.out,
    /the operator created Secret orders\.\n {2}It crashed right after that write[^]*- StatefulSet orders is missing/,
    buggy.out,
  );
  assert.match(readFileSync(join(folder, 'junit.xml'), 'utf8'), /failures="[1-9]"[^]*<failure message="step 1/);
  assert.match(readFileSync(join(folder, 'run-001.log'), 'utf8'), 'POST /api/v1/namespaces/default/secrets');

  const plan = join(folder, 'finding-1.plan.json');
  const fixed = await simTest('--plan', plan, '--repeat', '1', '--', 'python3', '-B', 'examples/operator/fixed.py');
  assert.is(fixed.status, 0, fixed.out + fixed.err);
  assert.match(fixed.out, 'No findings under 1 of 1 fault');
});

/** Runs a Python operator that has the example's client, on the example's Database. */
function withOperator(
  code,
  { manifests = [], changes = [{ apply: [resolve('examples/operator/orders.yaml')] }] },
  ...flags
) {
  const file = join(folder, 'own.json');
  writeFileSync(
    file,
    JSON.stringify({
      nodes: [{ count: 1 }],
      manifests: [resolve('examples/operator/crd.yaml'), ...manifests],
      changes,
    }),
  );
  const prelude = `import sys; sys.path.insert(0, 'examples/operator')\nimport json, kube, threading, time\nfrom database import DATABASES\nMAPS = '/api/v1/namespaces/default/configmaps'\n`;
  const args = command('--repeat', '1', ...flags, '--', 'python3', '-B', '-c', prelude + code).with(2, file);
  return new Promise((done) =>
    execFile(process.execPath, args, (error, out, err) => done({ status: error?.code ?? 0, text: out + err })),
  );
}

/** Creates a child with a generated name whenever its cache shows none, and looks again 50 ms later. */
const trustsItsCache = `
listing = kube.request('GET', MAPS + '?labelSelector=own')
cache = listing['items']
def follow():
    for line in kube._send('GET', MAPS + '?watch=true&labelSelector=own&resourceVersion=' + listing['metadata']['resourceVersion']):
        cache.append(line)
threading.Thread(target=follow, daemon=True).start()
def reconcile(database):
    for _ in range(2):
        if not cache:
            kube.request('POST', MAPS, {'metadata': {'generateName': 'child-', 'labels': {'own': 'yes'}}})
            deadline = time.process_time() + 0.05
            while not cache and time.process_time() < deadline: pass
kube.run(DATABASES, reconcile)`;

withPython(
  'a lagging watch exposes a duplicate first of all, and a finding can be waived (needs python3)',
  async () => {
    const { status, text } = await withOperator(
      trustsItsCache,
      {},
      '--budget',
      '1ms',
      '--parallel',
      '1',
      '--waive',
      'the number of ConfigMap objects',
    );
    assert.match(text, /Finding 1 \(waived\)[^]*showed its own writes late[^]*there are 2 ConfigMap objects/);
    assert.match(text, /No findings and 1 waived under/);
    assert.is(status, 0, text);
  },
);

withPython('missing rights and logged errors are shown, and a refused step ends the test (needs python3)', async () => {
  const fails = `kube.run(DATABASES, lambda database: print('ERROR no luck'))`;
  const service = { apiVersion: 'v1', kind: 'Service', metadata: { name: 'web' }, spec: { ports: [{ port: 99_999 }] } };
  const [denied, logged, typo] = [
    await withOperator(fails, {}, '--service-account', 'shop/operator', '--budget', '0'),
    await withOperator(fails, {}, '--parallel', '1'),
    await withOperator(fails, { changes: [{ apply: [service] }] }, '--budget', '0'),
  ];
  assert.match(
    denied.text,
    /It lacks these rights:\n.*"system:serviceaccount:shop:operator" cannot list resource "databases"/,
  );
  assert.match(denied.text, 'met errors even without faults');
  assert.match(logged.text, /changed nothing[^]*The last: ERROR no luck/);
  assert.is(typo.status, 2, typo.text);
  assert.match(typo.text, 'spec.ports[0].port');
});

withPython("a wait for a pod that is refused shows the cluster's warning (needs python3)", async () => {
  const labels = { app: 'db' };
  const template = {
    metadata: { labels },
    spec: { priorityClassName: 'gone', containers: [{ name: 'db', image: 'db:1' }] },
  };
  const set = {
    apiVersion: 'apps/v1',
    kind: 'StatefulSet',
    metadata: { name: 'db' },
    spec: { selector: { matchLabels: labels }, template },
  };
  const changes = [{ apply: [set] }, { wait: { apiVersion: 'v1', kind: 'Pod', name: 'db-0', for: 'condition=Ready' } }];
  const { text } = await withOperator('kube.run(DATABASES, lambda database: None)', { changes }, '--budget', '0');
  assert.match(text, /there is no such Pod[^]*last warnings:\n.*StatefulSet db: .*gone/);
});

withPython("the scenario's webhooks are called on the operator's port (needs python3)", async () => {
  const port = await freePort(0, '127.0.0.1');
  const refuses = `
import http.server, os, ssl
class Hook(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        review = json.loads(self.rfile.read(int(self.headers['content-length'])))
        review['response'] = {'uid': review['request']['uid'], 'allowed': False, 'status': {'message': 'no from ' + self.path}}
        body = json.dumps(review).encode()
        self.send_response(200); self.send_header('content-type', 'application/json'); self.send_header('content-length', len(body)); self.end_headers()
        self.wfile.write(body)
tls, certs = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER), '$(CERT_DIR)'
tls.load_cert_chain(certs + '/tls.crt', certs + '/tls.key')
server = http.server.HTTPServer(('127.0.0.1', ${port}), Hook)
server.socket = tls.wrap_socket(server.socket, server_side=True)
threading.Thread(target=server.serve_forever, daemon=True).start()
kube.run(DATABASES, lambda database: None)`;
  const webhook = {
    name: 'check.example.com',
    sideEffects: 'None',
    // The longest allowed, because the call takes real time, on a machine that other tests can hold up.
    timeoutSeconds: 30,
    admissionReviewVersions: ['v1'],
    clientConfig: { service: { namespace: 'system', name: 'webhook', path: '/validate' } },
    rules: [{ apiGroups: ['example.com'], apiVersions: ['v1'], operations: ['CREATE'], resources: ['databases'] }],
  };
  const configuration = {
    apiVersion: 'admissionregistration.k8s.io/v1',
    kind: 'ValidatingWebhookConfiguration',
    metadata: { name: 'check' },
    webhooks: [webhook],
  };
  const { text } = await withOperator(
    refuses,
    { manifests: [configuration] },
    '--webhook-port',
    `${port}`,
    '--budget',
    '0',
  );
  assert.match(text, 'denied the request: no from /validate', text);
});

test('a crash of a Go program is shown with its cause', () => {
  const output = followOutput();
  output.add(`starting\npanic: assignment to entry in nil map\n${'goroutine 7 [select]:\n'.repeat(500)}`);
  assert.match(output.tail(), /^panic: assignment to entry in nil map\n…\ngoroutine 7/);
});

test("a program that does not start, or exits at once, is the user's mistake", async () => {
  // Each test empties its folder first, so two at once can't share one.
  const [missing, exits] = await Promise.all([
    simTest('--out', join(folder, 'missing'), '--', './nowhere'),
    simTest('--out', join(folder, 'exits'), '--', 'sh', '-c', 'echo no licence; exit 3'),
  ]);
  assert.equal([missing.status, exits.status], [2, 2]);
  assert.match(missing.err, 'cannot start ./nowhere: no such program');
  assert.match(exits.err, /exited with status 3 before it made a request[^]*\| no licence/, exits.err);
});

/** Connects to the given port once the simulator has answered it. */
const callsBack = String.raw`
  const [, port] = /127\.0\.0\.1:(\d+)/.exec(fs.readFileSync(process.env.KUBECONFIG, 'utf8'));
  tls.connect({ host: '127.0.0.1', port, rejectUnauthorized: false }, () => net.connect(process.argv[1], '127.0.0.1').resume())
    .on('error', () => {});`;

test("the program's children die with the simulator, even if it is killed", async () => {
  const server = createServer().listen(0, '127.0.0.1').unref();
  await once(server, 'listening');
  const program = ['sh', '-c', '"$@" & wait', 'sh', process.execPath, '-e', callsBack, String(server.address().port)];
  const simulator = spawn(process.execPath, command('--', ...program), {
    stdio: ['ignore', 'ignore', 'inherit'],
    env: { ...process.env, TMPDIR: folder },
  });
  const [socket] = await Promise.race([once(server, 'connection'), once(simulator, 'exit')]);
  assert.instance(socket, Socket, 'the simulator exited before the program called back');
  simulator.kill('SIGKILL');
  await once(socket.resume(), 'close', { signal: AbortSignal.timeout(120_000) }).finally(() => socket.destroy());
});

test.run();
