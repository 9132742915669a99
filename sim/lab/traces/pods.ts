// Traces of pods: Alibaba's GPU tasks of 2023 (openb) and its recommendation services of 2025 (DLRM).

import type { PodSpec } from '../../../cluster/objects/types.ts';
import { gpuModelLabel, isGpuAmount, podSpecOf, templateOf } from '../model/types.ts';
import type { Replica, Service, Template } from '../model/types.ts';
import type { Row, TraceFormat } from '../../scenario/csv/read.ts';

const timeColumns = ['creation_time', 'deletion_time'];
const oddGpus = 'asks for neither whole GPUs nor a fraction of one';

/** Makes replicas that share their template where they can. An empty time lies outside the trace. */
function replicaMaker(): (row: Row, template: Template) => Replica | string {
  const templates = new Map<string, Template>();
  return (row, fresh) => {
    const fromMs = Math.round(row.number('creation_time', 0) * 1000);
    const untilMs = Math.round(row.number('deletion_time', Infinity) * 1000);
    if (untilMs < fromMs) return 'deleted before it was created';
    const key = JSON.stringify(fresh),
      template = templates.get(key) ?? fresh;
    templates.set(key, template);
    return { template, fromMs, untilMs };
  };
}

/** The columns of a format. Unless the pods are `timed`, the file needs no times. */
function layout(
  required: readonly string[],
  optional: readonly string[],
  timed: boolean,
): Omit<TraceFormat<Replica>, 'read'> {
  return {
    columns: [...required, ...(timed ? timeColumns : [])],
    optional: [...optional, ...(timed ? [] : timeColumns)],
    advice: (missing) =>
      missing.every((column) => timeColumns.includes(column))
        ? 'add "fill" to the workload, which needs no times'
        : null,
  };
}

export function openbPods(timed = true): TraceFormat<Replica> {
  const replica = replicaMaker();
  return {
    ...layout(['cpu_milli', 'memory_mib', 'num_gpu', 'gpu_milli'], ['gpu_spec'], timed),
    read(row) {
      const gpu = (row.number('num_gpu') * row.number('gpu_milli')) / 1000;
      if (!isGpuAmount(gpu)) return oddGpus;
      const spec = podSpecOf(`${row.number('cpu_milli')}m`, `${row.number('memory_mib')}Mi`, gpu);
      return replica(row, templateOf(withGpuModels(spec, row.text('gpu_spec'))));
    },
  };
}

function withGpuModels(spec: PodSpec, models: string): PodSpec {
  if (models === '') return spec;
  const matchExpressions = [{ key: gpuModelLabel, operator: 'In' as const, values: models.split('|') }];
  const required = { nodeSelectorTerms: [{ matchExpressions }] };
  return { ...spec, affinity: { nodeAffinity: { requiredDuringSchedulingIgnoredDuringExecution: required } } };
}

/** Each role of an application is one service. */
export function dlrmPods(timed = true): TraceFormat<Replica> {
  const replica = replicaMaker(),
    limit = 'max_instance_per_node';
  return {
    ...layout(['app_name', 'role', 'cpu_request', 'gpu_request', 'memory_request', limit], [], timed),
    read(row) {
      const gpu = row.number('gpu_request');
      if (!isGpuAmount(gpu)) return oddGpus;
      if (row.text('app_name') === '') return 'app_name is empty';
      const maxPerNode = /^([-−]1([.,]0+)?)?$/.test(row.text(limit)) ? undefined : row.number(limit);
      const service: Service = { name: `${row.text('app_name')}-${row.text('role')}`, minReady: 1, maxPerNode };
      const spec = podSpecOf(`${row.number('cpu_request')}`, `${row.number('memory_request')}Gi`, gpu, service.name);
      return replica(row, templateOf(spec, service));
    },
  };
}
