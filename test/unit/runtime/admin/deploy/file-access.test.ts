// Tests the mode and owner that a local file gets when `shoal deploy` copies it into a container.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { ownerInKey } from '../../../../../cluster/objects/records/projects/file-owners.ts';
import { translate } from '../../../../../runtime/admin/deploy/translate/translate.ts';

const mine = { uid: 1000, gid: 100 };

function deployed(file, { user, use, ...changes } = {}) {
  const app = { user, secrets: [{ source: 'key', ...use }] };
  const { plan, warnings } = translate(
    { name: 'shop', services: { app }, secrets: { key: { file: '/shop/key' } } },
    {
      imageOf: () => 'app:1',
      directory: '/shop',
      read: () => [{ path: '', data: Buffer.from('key'), isExecutable: (file.mode & 0o100) !== 0, ...file }],
      claims: new Map(),
      headless: new Map(),
      ...changes,
    },
  );
  const { workload } = plan.units[0];
  const [{ key, mode }] = workload.spec.template.spec.volumes[0].secret.items;
  const { uid = 0, gid = 0 } = ownerInKey(key) ?? {};
  return { workload, seen: `${mode.toString(8)} ${uid}:${gid}${warnings.length > 0 ? ', with a warning' : ''}` };
}

const key = { mode: 0o600, owner: mine };
const open = [deployed(key, { isPortable: true }).workload];
const cases = [
  ['a private file keeps its mode and owner', key, {}, '400 1000:100'],
  ['a group-executable file stays executable for its group', { mode: 0o750, owner: mine }, {}, '550 1000:100'],
  ['a world-readable file belongs to root, whoever deploys it', { mode: 0o664, owner: mine }, {}, '444 0:0'],
  ["on macOS, a private file belongs to the service's user", { mode: 0o600 }, { user: '33:34' }, '400 33:34'],
  [
    'on macOS, a private file belongs to root if the service sets no user',
    { mode: 0o600 },
    {},
    '400 0:0, with a warning',
  ],
  ['on Windows, everyone may read a file', {}, {}, '444 0:0'],
  ["a secret's uid, gid and mode override the file's", key, { use: { uid: '7', gid: '8', mode: '0440' } }, '440 7:8'],
  [
    "a file given a private mode belongs to the service's user",
    { ...key, mode: 0o644 },
    { user: '33', use: { mode: '0400' } },
    '400 33:0',
  ],
  ['a non-numeric uid is ignored', key, { use: { uid: 'www' } }, '400 1000:100, with a warning'],
  ['on plain Kubernetes, a private file is world-readable', key, { isPortable: true }, '444 0:0, with a warning'],
  [
    'a private file that an older release deployed stays world-readable',
    key,
    { workloads: open },
    '444 0:0, with a warning',
  ],
  ['--force-recreate makes a world-readable copy private', key, { workloads: open, renews: true }, '400 1000:100'],
  [
    'a chmod of an already deployed file is applied by the next deployment',
    key,
    { workloads: [deployed({ ...key, mode: 0o644 }).workload] },
    '400 1000:100',
  ],
];
for (const [title, file, changes, seen] of cases) test(title, () => assert.is(deployed(file, changes).seen, seen));

test('ownerInKey returns undefined for a Secret key without a valid -owner-UID-GID suffix', () => {
  for (const text of ['0-0', 'a-owner-1', 'a-owner--1-0', 'a-owner-4294967295-0', 'a-owner-1-2.txt'])
    assert.is(ownerInKey(text), undefined, text);
});

test.run();
