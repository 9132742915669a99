// Fetches a registry image, either from the registry or from another node that has pulled it. For an image that is
// pre-pulled for failover (a spare) or pinned by digest, other nodes are tried first, to stay within the registry's
// rate limit. For any other image, or a pod whose pull policy is `Always`, the registry is tried first.

import { spareLimits } from '../../../cluster/limits/spare-images.ts';
import { fullName } from '../../../cluster/objects/records/images/image-name.ts';
import type { ImageName } from '../../../cluster/objects/records/images/image-name.ts';
import { mebibytes } from '../../../cluster/objects/values/amounts.ts';
import type { ImageRequest, SpareRequest } from '../../../cluster/ports/containers.ts';
import { messageOf } from '../shared/errors.ts';
import { hostCredentials } from '../shared/host-credentials.ts';
import { imageRef } from './image-ref.ts';
import type { ClusterImages, EngineImages, Pulled } from './pod-images.ts';
import { pullFailureKind } from '../shared/pull-failures.ts';
import { grantOf } from './registry-pulls.ts';
import type { Offer, RegistryPulls } from './registry-pulls.ts';
import type { NodeOffer } from './store/borrow.ts';
import type { Load } from './store/store.ts';

export interface RegistryParts {
  readonly engine: EngineImages;
  readonly cluster: ClusterImages;
  readonly pulls: RegistryPulls;
  /** The id of the image that a container of this name would get, or ''. */
  resolve(image: string): Promise<string>;
  recorded(request: ImageRequest, pull: () => Promise<string>): Promise<string>;
  /** Like `recorded`, for a `fetch` that writes the image `name` to the engine's disk. */
  brought(request: ImageRequest, name: string, fetch: () => Promise<string>): Promise<string>;
  loader(request: ImageRequest, signal: AbortSignal): Load<{ id: string; name: string }>;
}

export interface RegistryImages {
  pull(request: ImageRequest, name: ImageName, signal: AbortSignal): Promise<Pulled>;
  /** What this node has under the name, if the request could have pulled that itself. */
  permitted(request: ImageRequest, name: ImageName): Promise<Offer | null>;
}

/** Each attempt may download a whole image. */
const lendersTriedMax = 3;

export function registryImages({
  engine,
  cluster,
  pulls,
  resolve,
  recorded,
  brought,
  loader,
}: RegistryParts): RegistryImages {
  async function permitted(request: ImageRequest, name: ImageName): Promise<Offer | null> {
    const key = fullName(name),
      { secretsId, spare } = request;
    // This lets a worker, which has only the id of the Secrets, fetch its spare from here.
    if (spare !== undefined && secretsId !== undefined) pulls.extend(key, fingerprintsOf(request, name), secretsId);
    // The host's credentials come last, because a helper program may have to be run for them.
    return pulls.offer(key, podGrants(request, name)) ?? pulls.offer(key, await allGrants(request, name));
  }

  async function pullSpare(
    request: ImageRequest,
    spare: SpareRequest,
    name: ImageName,
    signal: AbortSignal,
  ): Promise<Pulled> {
    if (spare.policy === 'Never') throw new Error('the pull policy is Never');
    const grants = pulls.unrefused(fullName(name), await allGrants(request, name)),
      offers = await offersOf(name, grants, signal);
    requireRoom(spare, Math.max(0, ...offers.map(({ sizeBytes = 0 }) => sizeBytes)));
    const same = offers.filter(({ ref }) => name.digest !== null || spare.ref === '' || ref === spare.ref);
    const borrowed = await borrow(request, name, same, signal);
    const pulled = typeof borrowed === 'string' ? await pull(request, name, signal) : { value: borrowed.id };
    const known = pulls.get(fullName(name));
    if (known !== undefined) pulls.add({ ...known, spareOf: spare.ref });
    return pulled;
  }

  async function borrowOrPull(request: ImageRequest, name: ImageName, signal: AbortSignal): Promise<Pulled> {
    const grants = pulls.unrefused(fullName(name), await allGrants(request, name));
    const late = new AbortController();
    const timer = setTimeout(() => late.abort(), spareLimits.borrowMs);
    const inTime = AbortSignal.any([signal, late.signal]);
    const borrowed = await offersOf(name, grants, inTime)
      .then((offers) => borrow(request, name, offers, inTime))
      .finally(() => clearTimeout(timer));
    return typeof borrowed === 'string' ? pull(request, name, signal) : { value: borrowed.id };
  }

  async function pull(request: ImageRequest, name: ImageName, signal: AbortSignal): Promise<Pulled> {
    const { image, credentials = [] } = request,
      key = fullName(name),
      grants: string[] = [];
    const isTag = name.digest === null;
    const isHere =
      (!isTag || request.hasSpare === true) && (await resolve(image)) === (await permitted(request, name))?.id;
    const silence = new AbortController();
    const patienceMs = isTag ? spareLimits.answerMs : spareLimits.confirmMs;
    const timer = isHere ? setTimeout(() => silence.abort(), patienceMs) : undefined;
    try {
      const id = await brought(request, image, () =>
        engine.pull(
          image,
          credentials,
          AbortSignal.any([signal, silence.signal]),
          (used) => grants.push(grantOf(name.repository, used)),
          isHere && isTag ? () => clearTimeout(timer) : undefined,
        ),
      ).finally(() => clearTimeout(timer));
      const ref = imageRef(image, (await engine.find(id))?.repoDigests ?? []) ?? '';
      pulls.add({ name: key, id, grants, ref, pulledAtMs: Date.now() });
      return { value: id };
    } catch (error) {
      const kind = signal.aborted ? 'other' : silence.signal.aborted ? 'outage' : pullFailureKind(error);
      if (kind === 'other') throw error;
      const tried = await allGrants(request, name);
      if (kind === 'refusal') {
        // A worker that asks without the Secrets has learned nothing about them.
        pulls.refuse(key, credentials.length > 0 ? tried : tried.filter((grant) => grant !== request.secretsId));
        throw error;
      }
      const offers = await offersOf(name, pulls.unrefused(key, tried), signal, isHere),
        borrowed = await borrow(request, name, offers, signal);
      if (typeof borrowed === 'string') {
        (error as Error).message += `; ${borrowed}`;
        throw error;
      }
      const detail = silence.signal.aborted ? `no answer within ${patienceMs / 1000} s` : messageOf(error);
      const why = kind === 'limit' ? 'limits pulls' : 'is down';
      return {
        value: borrowed.id,
        warning: `Using ${borrowed.ref || borrowed.id} from node ${borrowed.node}, because the registry ${why}: ${detail}`,
      };
    }
  }

  /** This node's comes first. Another can have nothing newer for a digest or a current spare, and may have just died. */
  async function offersOf(
    name: ImageName,
    credentials: readonly string[],
    signal: AbortSignal,
    isCurrent: boolean = false,
  ): Promise<NodeOffer[]> {
    const key = fullName(name),
      found = await offer(key, credentials),
      mine = found === null ? [] : [{ ...found, node: cluster.node }];
    if ((isCurrent || name.digest !== null) && (await resolve(key)) === found?.id) return mine;
    return [...mine, ...(await (await cluster.store()).offers({ name: key, credentials, signal }))];
  }

  /** Returns why not, if it can't. */
  async function borrow(
    request: ImageRequest,
    imageName: ImageName,
    offers: readonly NodeOffer[],
    signal: AbortSignal,
  ): Promise<NodeOffer | string> {
    const name = fullName(imageName),
      problems: string[] = [];
    // A tag stands for what the registry said last. This node's own copy of that needs no transfer.
    const newest = offers.toSorted((a, b) => b.pulledAtMs - a.pulledAtMs)[0];
    const current = offers.filter(({ id, ref }) => id === newest?.id || (ref !== '' && ref === newest?.ref));
    for (const each of current.slice(0, lendersTriedMax)) {
      const { ref, grants, pulledAtMs } = each;
      try {
        const here = await resolve(request.image),
          known = pulls.get(name);
        const isSame = known?.id === here && ref !== '' && known.ref === ref;
        if (isSame) pulls.add({ ...known, grants });
        if (isSame || (each.node === cluster.node && here === each.id))
          return { ...each, id: await recorded(request, async () => here) };
        const store = await cluster.store();
        const loaded = await store.borrow({ name, credentials: grants, signal }, each, loader(request, signal));
        pulls.add({ name, id: loaded.id, borrowedAs: loaded.name, ref, grants, pulledAtMs });
        return { ...each, id: loaded.id };
      } catch (error) {
        problems.push(`${each.node}: ${messageOf(error)}`);
      }
    }
    return problems.length > 0
      ? `copying the image from another node failed (${problems.join('; ')})`
      : "the image was not pushed to the cluster, and no node has pulled it with this pod's credentials";
  }

  async function offer(name: string, credentials: readonly string[]): Promise<Offer | null> {
    const found = pulls.offer(name, credentials),
      image = found && (await engine.find(found.id));
    return found && image && { ...found, sizeBytes: image.sizeBytes ?? 0 };
  }

  async function offerToOthers(name: string, credentials: readonly string[]): Promise<Offer | null> {
    const found = await offer(name, credentials);
    return found !== null && (await engine.isComplete(found.id)) ? found : null;
  }

  cluster.lend({ offer: offerToOthers, save: engine.save });
  return {
    permitted,
    pull(request, name, signal) {
      if (request.spare !== undefined) return pullSpare(request, request.spare, name, signal);
      return request.mayBorrow === true ? borrowOrPull(request, name, signal) : pull(request, name, signal);
    },
  };
}

/** The download, the engine's staging area and the unpacked layers are on the disk at the same time. */
export function requireRoom({ bytesMax }: SpareRequest, imageBytes: number): void {
  if (3 * imageBytes > bytesMax) throw new Error(`its disk is too full to load ${mebibytes(imageBytes)}`);
}

const fingerprintsOf = ({ credentials = [] }: ImageRequest, { repository }: ImageName): string[] =>
  credentials.map((each) => grantOf(repository, each));

const podGrants = (request: ImageRequest, name: ImageName): string[] =>
  fingerprintsOf(request, name).concat(request.secretsId ?? [], grantOf(name.repository, null));

async function allGrants(request: ImageRequest, name: ImageName): Promise<string[]> {
  const { credentials } = await hostCredentials(request.image);
  return [...podGrants(request, name), ...fingerprintsOf({ ...request, credentials }, name)];
}
