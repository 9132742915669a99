// Calls to Linux programs: a workload's commands, a compose file's workload, and the crash test's logins and modules.

import { mkdtempSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { runScenario } from '../../sim/index.ts';
import { app, brief, dir, idle, onLinux, root, search } from './crash-apps.ts';

const files = (sync) => ({
  setup: 'app: mkdir /data/lists && sync',
  add: `app: echo {value} >>/data/lists/{key}; ${sync}`,
  read: 'app: echo value00000 >&2; cat /data/lists/{key} 2>/dev/null; :',
});

onLinux('without steps, the crash test adds and reads, and requires durability', async () => {
  const sound = await search({ ...app(':'), workload: files('sync') });
  assert.equal([sound.obstacle, brief(sound), sound.verdict.exitCode], [undefined, [], 0]);
  const unsynced = await search({ ...app(':'), workload: files(':') });
  assert.match(brief(unsynced).join(), 'lost step, power cut');
  const blind = await search({ ...app(':'), workload: { ...files(':'), read: 'app: echo {key}' } });
  assert.match(blind.obstacle, "the workload's read does not show value00001 after step 1");
  assert.is(blind.verdict.exitCode, 2);
});

onLinux('a response may end the lines of its head without a carriage return', async () => {
  const script = '#!/bin/sh\\necho Content-type: text/plain; echo; echo a >/data/a; cat /data/a';
  const start = `mkdir -p /www/cgi-bin; printf '${script}' >/www/cgi-bin/a; /bin/busybox chmod +x /www/cgi-bin/a; httpd -p 8080 -h /www`;
  const found = await search(app(start, { steps: ['http://app:8080/cgi-bin/a'] }), { triesMax: 2 });
  assert.is(found.obstacle, undefined);
});

onLinux('the first look waits for an application that sets itself up at its first request', async () => {
  const lazy = 'app: [ -e /data/ready ] || { mkdir /lock && sleep 30 && : >/data/ready && sync; }';
  const found = await search(app(':', { steps: ['app: test -e /data/ready && echo a >/data/a'], looks: [lazy] }), {
    triesMax: 1,
  });
  assert.is(found.obstacle, undefined);
});

onLinux('a look is asked again while the application is still starting after a restart', async () => {
  const start = '[ -e /data/a ] || : >/up; (sleep 12; : >/up) & :';
  const use = { steps: ['app: echo a >/data/a; sync'], looks: ['app: test -e /up && echo /data/*'] };
  assert.is((await search(app(start, use), { triesMax: 1 })).obstacle, undefined);
});

/** Its sessions are in memory, and adding needs both the cookie and the token. */
const server = `
import json, os, http.server
sessions = set()
class Handler(http.server.BaseHTTPRequestHandler):
    def answer(self, status, body, **headers):
        self.send_response(status)
        for name, value in headers.items():
            self.send_header(name.replace("_", "-"), value)
        self.end_headers()
        self.wfile.write(body.encode())
    def do_GET(self):
        self.answer(200, " ".join(sorted(os.listdir("/data"))))
    def do_POST(self):
        body = json.loads(self.rfile.read(int(self.headers["content-length"])))
        if self.path == "/login":
            sessions.add(("id=1", "Bearer a b"))
            return self.answer(200, '{"data": {"token": "a b"}}', set_cookie="id=1; Path=/")
        if (self.headers["cookie"], self.headers["authorization"]) not in sessions:
            return self.answer(401, "who?")
        open("/data/" + body["name"], "w").close()
        os.sync()
        self.answer(201, "")
http.server.HTTPServer(("", 8080), Handler).serve_forever()
`;

onLinux('steps log in after each start, send headers and cookies, and a look can be a function', async () => {
  writeFileSync(join(dir, 'server.py'), `#!/usr/bin/python3${server}`, { mode: 0o755 });
  writeFileSync(join(dir, 'look.mjs'), "export const list = async () => (await fetch('http://notes:8080/')).text();");
  const step = (name) => ({
    call: 'POST http://notes:8080/',
    headers: { Authorization: 'Bearer {token}' },
    json: { name },
  });
  const login = { call: 'POST http://notes:8080/login {}', pick: { token: '.data.token' } };
  const found = await search({
    nodes: [],
    manifests: ['examples/crashes/manifests.yaml'],
    images: [{ executable: join(dir, 'server.py') }],
    crashStates: { login, steps: [step('a'), step('b')], looks: [join(dir, 'look.mjs#list')], require: ['durability'] },
  });
  assert.equal([found.obstacle, brief(found), found.notes], [undefined, [], []]);
  assert.ok(found.covered > 2);
});

onLinux("a compose file's workload is the test of its project, with Compose's variables", async () => {
  const folder = mkdtempSync(join(dir, 'project-'));
  const service = { image: 'busybox', entrypoint: ['sh', '-c', idle], volumes: ['data:/data'], restart: 'always' };
  const workload = { ...files(':'), add: 'app: file=${FOLDER}/{key}; echo {value} >>$$file' };
  const project = { name: 'demo', services: { app: service }, volumes: { data: {} }, 'x-shoal': { workload } };
  writeFileSync(join(folder, 'compose.yaml'), JSON.stringify(project));
  writeFileSync(join(folder, '.env'), 'FOLDER=/data/lists\n');
  const faults = [{ at: '1s', kill: 'node app', inPlace: true, for: '100ms' }];
  const scenario = {
    nodes: [],
    compose: folder,
    testTemplate: true,
    images: [{ image: root }],
    duration: '2s',
    faults,
  };
  const { expectations } = await runScenario(scenario, { runImages: true });
  const failed = expectations.filter(({ passed }) => !passed);
  assert.equal(
    failed.map(({ expected }) => expected),
    ['workload: no value is lost'],
  );
  assert.match(failed[0].story[1].text, /^demo\/app-.* acknowledges it$/);
});

test.run();
