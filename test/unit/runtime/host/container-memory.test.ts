// Tests reading containers' memory and setting their OOM scores, on a fake /proc and /sys.

import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { createContainerMemory } from '../../../../runtime/host/container-memory.ts';

const home = mkdtempSync(join(tmpdir(), 'shoal-memory-'));
test.after(() => rmSync(home, { recursive: true }));

function tree(files) {
  const root = mkdtempSync(join(home, 'root-'));
  for (const [path, text] of Object.entries(files)) {
    mkdirSync(dirname(join(root, path)), { recursive: true });
    writeFileSync(join(root, path), text);
  }
  return root;
}

test("a container's memory use includes shared memory but not page cache, on cgroup v1 and v2", () => {
  const running = [{ id: 'aaa' }, { id: 'bbb' }, { id: 'unseen' }];
  const v1 = tree({
    'sys/fs/cgroup/memory/docker/aaa/memory.stat':
      'rss 1\ntotal_cache 9020\ntotal_rss 100\ntotal_rss_huge 50\ntotal_shmem 20\n',
  });
  assert.equal(createContainerMemory(v1).read(running), { aaa: 120 });
  const v2 = tree({
    'sys/fs/cgroup/cgroup.controllers': 'memory\n',
    'sys/fs/cgroup/system.slice/docker-aaa.scope/memory.stat':
      'anon 100\nfile 9020\nshmem 20\npagetables 3\nactive_anon 70\nslab_reclaimable 500\n',
    'sys/fs/cgroup/shoal.slice/pod.slice/cri-containerd-bbb.scope/memory.stat': 'anon 7\n',
  });
  assert.equal(createContainerMemory(v2).read(running), { aaa: 123, bbb: 7 });
});

test("`creditBytes` lowers a process's OOM score by at most that process's own memory, and a value of 0 restores the score", async () => {
  const process = (pid, group, kibibytes) => ({
    [`proc/${pid}/cgroup`]: `4:memory:/${group}\n`,
    [`proc/${pid}/status`]: `RssAnon:\t ${kibibytes} kB\nRssFile:\t 90 kB\nRssShmem:\t 10 kB\n`,
    [`proc/${pid}/oom_score_adj`]: '999',
  });
  const root = tree({
    'sys/fs/cgroup/memory/aaa/cgroup.procs': '9\n1\n2\n3\n',
    ...process(1, 'aaa', 500),
    ...process(2, 'aaa', 10),
    ...process(3, 'other', 500),
  });
  const memory = createContainerMemory(root);
  async function scoresWith(kibibytes) {
    const running = [{ id: 'aaa', rank: { oomScoreAdj: 999, creditBytes: kibibytes * 1_024 } }];
    memory.read(running);
    await memory.rank(running, 1_000 * 1_024);
    return [1, 2, 3].map((pid) => Number(readFileSync(join(root, `proc/${pid}/oom_score_adj`), 'utf8')));
  }
  assert.equal(await scoresWith(400), [599, 979, 999]);
  assert.equal(await scoresWith(0), [999, 999, 999]);
});

test('a container whose cgroup has vanished counts as using no memory, and the use of one without a memory controller is unknown', () => {
  const root = tree({
    'sys/fs/cgroup/memory/aaa/memory.stat': 'total_rss 100\n',
    'sys/fs/cgroup/memory/bbb/tasks': '',
  });
  const memory = createContainerMemory(root);
  const running = [{ id: 'aaa' }, { id: 'bbb' }];
  assert.equal(memory.read(running), { aaa: 100 });
  rmSync(join(root, 'sys/fs/cgroup/memory/aaa'), { recursive: true });
  assert.equal(memory.read(running), { aaa: 1 });
});

test.run();
