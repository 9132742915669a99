// Reads the ways in which a compose file asks for a GPU: `gpus`, device reservations, `devices` and `runtime: nvidia`.

import { cardIdPattern, cdiNamePattern, gpuFilePattern } from '../../../../cluster/objects/kinds/gpu-requests.ts';
import type { GpuNeed } from '../../../../cluster/objects/kinds/gpu-requests.ts';
import type { ImageConfig } from '../../../../cluster/objects/records/images/image-config.ts';
import { gpuLimits } from '../../../../cluster/limits/gpus.ts';
import type { Findings } from './context.ts';
import type { ComposeService, DeviceRequest } from './project.ts';

export interface GpuAsk {
  /** The key of the service that asks. */
  readonly key: string;
  readonly need: GpuNeed;
}

const reservationsKey = 'deploy.resources.reservations.devices';
const visibleVariable = 'NVIDIA_VISIBLE_DEVICES';
const nvidiaKind = 'nvidia.com/gpu=';
/** CDI gives every library anyway. */
const nvidiaCapabilities = ['gpu', 'nvidia', 'compute', 'compat32', 'graphics', 'utility', 'video', 'display', 'ngx'];

/** `image` is undefined until the image has been read. */
export function gpuAsksOf(service: ComposeService, image: ImageConfig | undefined, findings: Findings): GpuAsk[] {
  const asksOf = (key: string, needs: readonly GpuNeed[]): GpuAsk[] => needs.map((need) => ({ key, need }));
  const requested = (key: string, requests: readonly DeviceRequest[] = []): GpuAsk[] =>
    asksOf(
      key,
      requests.flatMap((request) => needsOfRequest(request, (text) => findings.refuse(key, text))),
    );
  const entries = deviceEntriesOf(service);
  const names = entries.map((entry) => entry.source).filter((source) => cdiNamePattern.test(source));
  const files = entries.flatMap(({ text }) => (isGpuFile(text) ? withoutEndSlashes(text) : []));
  const asks = [
    ...requested('gpus', service.gpus),
    ...requested(reservationsKey, service.deploy?.resources?.reservations?.devices),
    ...asksOf(
      'devices',
      needsOfNames(names, (text) => findings.refuse('devices', text)),
    ),
    ...asksOf('devices', files.length === 0 ? [] : [{ files }]),
  ];
  // As under Docker, a request overrides the variable.
  if (service.runtime !== 'nvidia' || asks.some(({ need }) => need.nvidia !== undefined)) return asks;
  return [...asksOf('runtime', needsOfRuntime(service, image, findings)), ...asks];
}

export interface DeviceEntry {
  readonly source: string;
  /** `SOURCE:TARGET:PERMISSIONS`. */
  readonly text: string;
}

export function deviceEntriesOf({ devices = [] }: ComposeService): DeviceEntry[] {
  return devices.map((device) => {
    if (typeof device === 'string' && cdiNamePattern.test(device)) return { source: device, text: device };
    const [source = '', target, permissions] =
      typeof device === 'string' ? device.split(':') : [device.source, device.target, device.permissions];
    return { source, text: `${source}:${target || source}:${permissions || 'rwm'}` };
  });
}

const withoutEndSlashes = (entry: string): string => entry.replaceAll(/(?<=[^/:])\/+:/g, ':');

export const isGpuFile = (entry: string): boolean =>
  gpuFilePattern.test(withoutEndSlashes(entry)) && !entry.includes('..');

type Refuse = (text: string) => void;

function needsOfRequest(request: DeviceRequest, refuse: Refuse): GpuNeed[] {
  const { driver = '', device_ids: ids = [], count = -1, capabilities = [], options = {} } = request;
  const unknown = capabilities.find((each) => !nvidiaCapabilities.includes(each));
  const number = count === 'all' ? -1 : Number(count);
  if (Object.keys(options).length > 0) refuse("a driver's options can't be passed on; remove them");
  else if (driver === 'cdi' && ids.length === 0) refuse('the driver cdi needs device_ids, such as nvidia.com/gpu=all');
  else if (driver === 'cdi') return needsOfNames(ids, refuse);
  else if (driver !== '' && driver !== 'nvidia')
    refuse(
      `expected the driver nvidia or cdi, not "${driver}"; for AMD's and Intel's cards, list /dev/dri and /dev/kfd under \`devices\``,
    );
  else if (unknown !== undefined) refuse(`NVIDIA's driver has no capability "${unknown}"`);
  else if (ids.length > 0) return needsOfCards(ids, refuse);
  else if (number === -1) return [{ nvidia: 'all' }];
  else if (Number.isInteger(number) && number > 0 && number <= gpuLimits.listedMax) return [{ nvidia: number }];
  else if (number !== 0) refuse(`expected a count from 1 to ${gpuLimits.listedMax} or all, not ${count}`);
  return [];
}

function needsOfNames(names: readonly string[], refuse: Refuse): GpuNeed[] {
  return names.flatMap((name) => {
    if (name.startsWith(nvidiaKind)) return needsOfCards([name.slice(nvidiaKind.length)], refuse);
    if (cdiNamePattern.test(name)) return [{ cdi: [name] }];
    refuse(`expected a CDI name such as nvidia.com/gpu=all, not "${name}"`);
    return [];
  });
}

/** Docker joins the ids with commas, so one may hold several. */
function needsOfCards(given: readonly string[], refuse: Refuse): GpuNeed[] {
  const ids = given.flatMap((each) => each.split(',')).map((id) => id.trim());
  if (ids.includes('all')) return [{ nvidia: 'all' }];
  const wrong = ids.find((id) => !cardIdPattern.test(id));
  if (wrong === undefined) return [{ nvidia: ids }];
  const isMig = /^MIG-|^\d+:\d+$/.test(wrong);
  refuse(isMig ? `MIG devices such as ${wrong} aren't supported` : `expected a GPU's index or UUID, not "${wrong}"`);
  return [];
}

function needsOfRuntime(service: ComposeService, image: ImageConfig | undefined, findings: Findings): GpuNeed[] {
  const inImage = image === undefined ? 'all' : image.visibleGpus;
  const visible = service.environment?.[visibleVariable] ?? inImage;
  if (visible === undefined)
    findings.warn('runtime', `it gets no GPU, because neither the file nor the image sets ${visibleVariable}`);
  if (visible === undefined || ['', 'void', 'none'].includes(visible)) return [];
  const refuse: Refuse = (text) => findings.refuse('runtime', `${visibleVariable}: ${text}`);
  return visible.includes('=') ? needsOfNames(visible.split(','), refuse) : needsOfCards([visible], refuse);
}
