// What `shoal add` finds out about a machine's NVIDIA GPU, and says about it before anything is installed.

import { cdiDefect, engineNeeded, hasCdiByDefault, hasCdiSwitch } from '../../../cluster/objects/values/cdi-engines.ts';
import type { CdiEngine } from '../../../cluster/objects/values/cdi-engines.ts';
import { defectText } from '../../host/defect.ts';
import { losingGpusScript, reloadDamage } from '../../host/gpu-reload.ts';

export interface GpuSurvey {
  readonly hasDriver: boolean;
  readonly hasToolkit: boolean;
  readonly engines: Readonly<Record<CdiEngine, SurveyedEngine>>;
  /** The running containers that would lose their GPU at a reload of systemd. */
  readonly atRisk: readonly string[];
}

interface SurveyedEngine {
  readonly isInstalled: boolean;
  /** The installed version, or else the one that the distribution offers. Empty if its package lists don't say. */
  readonly version: string;
  /** What its configuration sets, if anything. */
  readonly hasCdi: boolean | null;
}

/** The warnings for a plan. `engine` is the one that the peer will use, or null if it runs no containers. */
export function gpuWarnings(gpu: GpuSurvey | null, engine: CdiEngine | null): string[] {
  if (gpu === null) return [];
  const lacks = engine === null ? [] : [...engineLacks(engine, gpu.engines[engine]), ...softwareLacks(gpu)];
  const reload = gpu.atRisk.length === 0 ? [] : [`this reloads systemd, which ${reloadDamage(gpu.atRisk)}`];
  return [...reload, ...lacks].map((text) => `warning: ${text}`);
}

function engineLacks(engine: CdiEngine, { isInstalled, version, hasCdi }: SurveyedEngine): string[] {
  if (version === '')
    return [`its NVIDIA GPU needs ${engineNeeded(engine)}, and stays unused if the distribution's is older`];
  const isOn = !isInstalled || (hasCdi ?? hasCdiByDefault(engine, version));
  if (isOn && hasCdiSwitch(engine, version)) return [];
  const defect = defectText(cdiDefect(engine, version));
  return [isInstalled ? `its GPU stays unused: ${defect}` : `its GPU would stay unused: ${defect}, before you go on`];
}

function softwareLacks({ hasDriver, hasToolkit }: GpuSurvey): string[] {
  const missing = [...(hasDriver ? [] : ["NVIDIA's driver"]), ...(hasToolkit ? [] : ['the NVIDIA Container Toolkit'])];
  return missing.length === 0 ? [] : [`its NVIDIA GPU stays unused until you install ${missing.join(' and ')}`];
}

/** Part of the survey's script. It doesn't run `nvidia-smi`, which may hang. PCI class 3 is that of GPUs. */
export const gpuSurveyScript = (root: string = ''): string => `
card=$(command -v nvidia-smi || true)
for file in $(grep -lsx 0x10de ${root}/sys/bus/pci/devices/*/vendor); do
  ! grep -qs '^0x03' "\${file%/vendor}/class" || [ "$(basename "$(readlink "\${file%/vendor}/driver")")" = vfio-pci ] || card=$file
done
if [ -n "$card" ]; then
  say gpu yes
  for program in smi ctk; do if command -v nvidia-$program >/dev/null; then say gpu.$program yes; fi; done
  offered() { LC_ALL=C apt-cache policy "$1" 2>/dev/null | sed -n 's/^ *Candidate: \\([0-9]*:\\)\\{0,1\\}//p'; }
  if command -v dockerd >/dev/null; then say gpu.docker "$(dockerd --version)"; else say gpu.docker.offered "$(offered docker.io)"; fi
  say gpu.docker.cdi "$(cat ${root}/etc/docker/daemon.json 2>/dev/null | tr -d ' \\t\\n' | sed -n 's/.*"cdi":\\([a-z]*\\).*/\\1/p')"
  if command -v containerd >/dev/null; then
    say gpu.containerd "$(containerd --version)"
    say gpu.containerd.cdi "$(containerd config dump 2>/dev/null | sed -n 's/^ *enable_cdi = //p' | head -n 1)"
  else say gpu.containerd.offered "$(offered containerd)"
  fi
  say gpu.atRisk "$({ ${losingGpusScript(`${root}/proc`)}
  } | tr '\\n' ' ')"
fi`;

/** Null if the machine has no NVIDIA GPU. */
export function parseGpuSurvey(facts: ReadonlyMap<string, string>): GpuSurvey | null {
  if (!facts.has('gpu')) return null;
  function engineOf(engine: CdiEngine): SurveyedEngine {
    const text = facts.get(`gpu.${engine}`) ?? facts.get(`gpu.${engine}.offered`) ?? '';
    const setting = facts.get(`gpu.${engine}.cdi`) ?? '';
    return {
      isInstalled: facts.has(`gpu.${engine}`),
      version: /\d+\.\d+\.\d+/.exec(text)?.[0] ?? '',
      hasCdi: setting === '' ? null : setting === 'true',
    };
  }
  return {
    hasDriver: facts.has('gpu.smi'),
    hasToolkit: facts.has('gpu.ctk'),
    engines: { docker: engineOf('docker'), containerd: engineOf('containerd') },
    atRisk: facts.get('gpu.atRisk')?.match(/\S+/g) ?? [],
  };
}
