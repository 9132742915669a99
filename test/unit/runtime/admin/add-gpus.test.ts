// What `shoal add` says about a machine's GPU, and does to an engine that it installs. The scripts run in a real shell,
// on a made-up root folder with stand-ins for the programs.

import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { containerdCdiScript, dockerCdiScript } from '../../../../runtime/admin/ssh/engine-cdi.ts';
import { gpuSurveyScript, gpuWarnings, parseGpuSurvey } from '../../../../runtime/admin/ssh/gpus.ts';
import { missingPackages } from '../../../../runtime/admin/ssh/software.ts';
import { withMachines } from './mock-machines.ts';

const basics = 'awk basename cat cut grep head mkdir mv readlink rm sed sort stat sync timeout tr'.split(' ');

function inRoot(use) {
  const root = mkdtempSync(join(tmpdir(), 'shoal-gpus-'));
  function write(path, text) {
    mkdirSync(dirname(join(root, path)), { recursive: true });
    writeFileSync(join(root, path), text, { mode: 0o755 });
  }
  const program = (name, script) => write(`bin/${name}`, `#!/bin/sh\n${script}\n`);
  mkdirSync(join(root, 'bin'));
  for (const name of basics) symlinkSync(`/usr/bin/${name}`, join(root, 'bin', name));
  const shell = (script) => execFileSync('/bin/sh', ['-ec', script], { env: { PATH: `${root}/bin` } }).toString();
  function survey() {
    const lines = shell(`say() { echo "$1=$2"; }${gpuSurveyScript(root)}`).matchAll(/^([\w.]+)=(.*)$/gm);
    return parseGpuSurvey(new Map([...lines].map(([, key, value]) => [key, value])));
  }
  function device(address, vendor, kind) {
    write(`sys/bus/pci/devices/${address}/vendor`, `${vendor}\n`);
    write(`sys/bus/pci/devices/${address}/class`, `${kind}\n`);
  }
  const read = (path) => readFileSync(join(root, path), 'utf8');
  try {
    use({ root, write, read, program, shell, survey, device });
  } finally {
    rmSync(root, { recursive: true });
  }
}

test("only NVIDIA's display and 3D controllers count, unless they are kept for a virtual machine", () =>
  inRoot(({ root, survey, device }) => {
    device('0000:00:02.0', '0x8086', '0x030000');
    device('0000:01:00.1', '0x10de', '0x040300');
    device('0000:02:00.0', '0x10de', '0x030000');
    symlinkSync('../../drivers/vfio-pci', join(root, 'sys/bus/pci/devices/0000:02:00.0/driver'));
    assert.is(survey(), null);
    device('0000:01:00.0', '0x10de', '0x030200');
    assert.equal(gpuWarnings(survey(), 'docker'), [
      "warning: its NVIDIA GPU needs Docker 25.0 or later, and stays unused if the distribution's is older",
      "warning: its NVIDIA GPU stays unused until you install NVIDIA's driver and the NVIDIA Container Toolkit",
    ]);
    assert.equal(gpuWarnings(survey(), null), []);
  }));

test('the engine that a GPU needs is named if the installed or offered one is too old or has CDI off', () =>
  inRoot(({ write, program, survey }) => {
    for (const name of ['nvidia-smi', 'nvidia-ctk']) program(name, 'exit 1');
    const warning = (engine) => gpuWarnings(survey(), engine).join('\n');
    program('apt-cache', 'echo "$2:"; echo "  Installed: (none)"; echo "  Candidate: 20.10.24+dfsg1-1+deb12u1"');
    assert.match(warning('docker'), /would stay unused: Docker 20\.10\.24 has no CDI.* Docker 25\.0 or later; install/);
    program('apt-cache', 'echo "  Candidate: 5:26.1.5+dfsg1-9"');
    assert.is(warning('docker'), '');
    program('dockerd', 'echo Docker version 26.1.5+dfsg1, build 411e817');
    assert.match(warning('docker'), 'Docker 26.1.5 has CDI turned off, which NVIDIA GPUs need; set `"features"');
    write('etc/docker/daemon.json', '{\n  "features": {\n    "cdi" : true\n  }\n}');
    assert.is(warning('docker'), '');
    program('dockerd', 'echo Docker version 28.5.2, build 89c5e8f');
    write('etc/docker/daemon.json', '{}');
    assert.is(warning('docker'), '');
    write('etc/docker/daemon.json', '{"features":{"cdi":false}}');
    assert.match(warning('docker'), 'Docker 28.5.2 has CDI turned off');
    const containerd = (version, dump) =>
      program('containerd', `if [ $1 = config ]; then echo "${dump}"; else echo containerd x/v2 v${version}; fi`);
    containerd('1.6.20~ds1', '');
    assert.match(warning('containerd'), 'containerd 1.6.20 has no CDI, and NVIDIA GPUs need containerd 1.7 or later');
    containerd('1.7.24', '    enable_cdi = false');
    assert.match(warning('containerd'), 'set `enable_cdi = true`');
    containerd('2.1.4', '    enable_cdi = true');
    assert.is(warning('containerd'), '');
  }));

test("a reload endangers the containers that have NVIDIA's device file without systemd's knowledge", () =>
  inRoot(({ root, write, program, survey }) => {
    program('nvidia-smi', 'exit 1');
    program('systemctl', `for scope; do :; done; cat ${root}/units/$scope`);
    program('docker', `cat ${root}/names/$4`);
    const strict = 'DevicePolicy=strict\nDeviceAllow=char-* m\nDeviceAllow=/dev/char/1:30 rwm\n';
    const containers = {
      1: { name: 'ollama', rules: strict },
      2: { name: 'by-cdi', rules: `${strict}DeviceAllow=/dev/char/1:3 rw\n` },
      3: { name: 'by-rule', rules: `${strict}DeviceAllow=char-1 rwm\n` },
      4: { name: 'privileged', rules: 'DevicePolicy=auto\n' },
      5: { name: 'no-gpu', rules: strict, hasGpu: false },
      6: { rules: strict, kind: 'cri-containerd' },
    };
    for (const [digit, { name, rules, hasGpu = true, kind = 'docker' }] of Object.entries(containers)) {
      const id = digit.repeat(64);
      write(`units/${kind}-${id}.scope`, rules);
      if (name) write(`names/${id}`, `/${name}\n`);
      for (const pid of [`${digit}0`, `${digit}1`]) {
        write(`proc/${pid}/cgroup`, `0::/system.slice/${kind}-${id}.scope\n`);
        write(`proc/${pid}/root/dev/other`, '');
        // Its numbers are 1:3.
        if (hasGpu) symlinkSync('/dev/null', join(root, `proc/${pid}/root/dev/nvidiactl`));
      }
    }
    // With the cgroupfs driver, systemd has no unit for it.
    write('proc/70/cgroup', `0::/docker/${'7'.repeat(64)}\n`);
    assert.equal(gpuWarnings(survey(), null), [
      'warning: this reloads systemd, which takes the GPU from the running containers 666666666666, ollama until you restart them',
    ]);
  }));

test('the warnings come before the question, and a machine that is up to date gets none', () =>
  withMachines(async (world) => {
    const facts = ['gpu=yes', 'gpu.smi=yes', 'gpu.ctk=yes', 'gpu.docker=Docker version 20.10.24', 'gpu.atRisk=ollama '];
    Object.assign(world.machine('a'), { facts });
    world.agrees = false;
    await world.add(['a']).catch(() => undefined);
    assert.equal(world.log, []);
    assert.match(world.printed.join('\n'), /running container ollama until[^]*Docker 25\.0 or later/);
    world.agrees = true;
    await world.add(['a']);
    world.printed.length = 0;
    await world.add(['a']);
    assert.not.match(world.printed.join('\n'), 'GPU');
  }));

test('CDI is turned on only in an engine that is being installed', () => {
  const script = (has, runtime) => missingPackages(new Set(['apt-get', ...has]), runtime).script;
  assert.match(script([], 'auto'), /daemon\.json[^]*install docker\.io/);
  assert.match(script([], 'containerd'), /install .*containerd[^]*enable_cdi/);
  for (const [has, runtime] of [
    [['dockerd'], 'auto'],
    [['containerd'], 'auto'],
    [[], 'none'],
  ])
    assert.not.match(script(has, runtime), /cdi/);
});

test("Docker gets a configuration with CDI, and the owner's is left alone", () =>
  inRoot(({ root, write, read, shell }) => {
    shell(dockerCdiScript(`${root}/new`));
    assert.equal(JSON.parse(read('new/daemon.json')), { features: { cdi: true } });
    write('old/daemon.json', '{"mtu":1400}');
    shell(dockerCdiScript(`${root}/old`));
    assert.is(read('old/daemon.json'), '{"mtu":1400}');
  }));

test('containerd 1.7 gets the switch in its CRI table, once, and only in a file that it accepts', () =>
  inRoot(({ root, write, read, program, shell }) => {
    program('systemctl', `echo "$@" >>${root}/calls`);
    const containerd = (defaults, dump) =>
      program('containerd', `if [ $1 = config ]; then echo "${defaults}"; else ${dump}; fi`);
    const table = '[plugins."io.containerd.grpc.v1.cri"]';
    const debian = `version = 2\n\n[plugins]\n  ${table}\n    [plugins."io.containerd.grpc.v1.cri".cni]\n`;
    write('debian/config.toml', debian);
    for (const [defaults, dump] of [
      ['', 'cat $2'],
      ['enable_cdi = true', 'cat $2'],
      ['enable_cdi = false', 'exit 1'],
    ]) {
      containerd(defaults, dump);
      shell(containerdCdiScript(`${root}/debian`));
      assert.is(read('debian/config.toml'), debian);
      assert.not(existsSync(`${root}/debian/config.toml.new`));
    }
    containerd('enable_cdi = false', 'cat $2');
    for (const folder of ['debian', 'debian', 'none']) shell(containerdCdiScript(`${root}/${folder}`));
    assert.is(read('debian/config.toml'), debian.replace(`${table}\n`, `${table}\n    enable_cdi = true\n`));
    assert.is(read('none/config.toml'), `version = 2\n\n${table}\n    enable_cdi = true\n`);
    assert.is(read('calls'), 'try-restart containerd\n'.repeat(2));
  }));

test.run();
