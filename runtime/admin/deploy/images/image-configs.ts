// Finds the configuration of an image: in the notes of a workload that runs it, in the user's Docker, or on a node.

import { parseImageName } from '../../../../cluster/objects/records/images/image-name.ts';
import type { KubeObject } from '../../../../cluster/objects/types.ts';
import type { Client } from '../../../../sdk/client.ts';
import { inspectLocal } from './local-images.ts';
import { inspectOnNode } from './inspect-image.ts';
import { serviceOf, workloadsIn } from '../live/installed.ts';
import { mayRun } from '../live/stop.ts';
import type { ClusterFacts } from '../surroundings.ts';
import type { Manifest } from '../translate/context.ts';
import { imageIn, notesOf, viewsOf } from '../translate/deployed.ts';
import type { KnownConfig } from '../translate/deployed.ts';
import { runsOnGpu } from '../translate/gpus.ts';

export interface ReadImage {
  /** Pinned, if a node has reported its digest. */
  readonly image: string;
  readonly config?: KnownConfig | undefined;
  /** Why there is no configuration. */
  readonly problem?: string;
}

export interface ReaderOptions {
  readonly pull: boolean;
  /** The image is about to run, so a node must show that it can pull it. */
  readonly mustPull: boolean;
  readonly timeoutMs: number;
  step(text: string): void;
}

/** `workload` is one that runs the image, or is about to. */
export type ImageReader = (image: string, workload: Manifest | KubeObject) => Promise<ReadImage>;

export function createImageReader(client: Client, facts: ClusterFacts, options: ReaderOptions): ImageReader {
  const live = workloadsIn(facts.installed).flatMap(viewsOf),
    answers = new Map<string, Promise<ReadImage>>();

  async function read(image: string, workload: Manifest | KubeObject): Promise<ReadImage> {
    const [name = image, digest] = image.split('@');
    if (parseImageName(image)?.repository.startsWith('shoal.dev/') !== false) return { image };
    const pull = options.pull && digest === undefined;
    const noted = live.map((each) => imageIn(each) === image && notesOf(each)?.config).find(Boolean);
    // Release 0.11.0 didn't note what `runtime: nvidia` needs to know.
    const gainsGpu = runsOnGpu(workload) && !live.some((each) => imageIn(each) === image && runsOnGpu(each));
    if (noted && !pull && !(gainsGpu && noted.visibleGpus === undefined)) return { image, config: noted };
    const local = await inspectLocal(name),
      isHere = local?.digests.includes(digest ?? '') === true,
      isRunning = live.some((each) => imageIn(each) === image);
    if (isHere && (isRunning || !options.mustPull)) return { image, config: local.config };
    const holder = facts.pods.find((pod) => mayRun(pod) && serviceOf(pod) === serviceOf(workload as KubeObject));
    options.step(`reading ${name} on a node`);
    const { timeoutMs } = options,
      retry = options.mustPull && !isHere;
    const where = { namespace: facts.trialNamespace, workload, node: holder?.spec.nodeName };
    const answer = await inspectOnNode(client, { image, ...where, pull, retry, timeoutMs });
    if (typeof answer === 'string') return { image, problem: answer };
    // Pinning a tag that runs would restart its pods.
    const found = digest === undefined && (pull || !isRunning) ? answer.ref?.split('@')[1] : undefined;
    return { image: found === undefined ? image : `${image}@${found}`, config: answer.config };
  }

  return (image, workload) => {
    const answer = answers.get(image) ?? read(image, workload);
    answers.set(image, answer);
    return answer;
  };
}
