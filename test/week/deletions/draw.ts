// Draws a week in which data is deleted in every way, on small disks.
//
// A step does one of these to the `claim` that it names as NAMESPACE/NAME, or nothing if that isn't possible:
// `install` it with so many `mebibytes`, `remove` it in one of the `ways`, bring it `back`, or `prune` it. The claim
// `shop/data` is a compose project's. A step may instead `fill` so many MiB of every disk with live data, `empty` that
// again, `jump` the wall clocks, or `wait` until all deleted data has expired. An `update` of the project takes a restore
// point, and may be `undone` with its data. A `preview` is opened with a claim, which goes in one of the `previewWays`.
// A step's `fault` strikes `afterMs` after it has begun. In a week with `hourMs`, deleted data ages that fast.

export const ways = ['uninstall', 'claim-first', 'volume-first', 'finalizer', 'owner', 'namespace'];
const previewWays = { close: 3, uninstall: 2, expire: 1, kept: 2 };

export function drawDeletionWeek(seed, { random, pick, weighted }) {
  const peers = pick([1, 1, 3]);
  const diskGiB = pick([6, 10, 16]);
  const hourMs = pick([undefined, 500, 1_500]);
  const installed = new Set();
  let previews = 0;
  const removed = [];
  const drawFault = () => ({
    kind: pick(['power', 'leader']),
    peer: random.between(1, peers),
    afterMs: pick([0, random.below(50), random.below(3_000)]),
    ms: random.between(1, 20) * 1_000,
  });

  function install() {
    const claim = pick(['shop/data', 'shop/data', 'blog/data', 'blog/uploads', 'wiki/data', 'wiki/cache']);
    installed.add(claim);
    return {
      install: claim,
      storage: pick(['local', 'local', 'replicated']),
      mebibytes: random.between(1, diskGiB) * 256,
      kind: claim === 'shop/data' ? 'plain' : weighted({ plain: 5, expendable: 2, ephemeral: 1 }),
    };
  }

  function remove() {
    const claim = pick([...installed]);
    installed.delete(claim);
    removed.push(claim);
    return { remove: claim, way: claim === 'shop/data' ? pick(['down', 'down', 'namespace']) : pick(ways) };
  }

  function back() {
    const claim = pick(removed);
    installed.add(claim);
    return { back: claim };
  }

  function preview() {
    const claim = `shop-pr-${++previews}/data`;
    const way = weighted(previewWays);
    if (way === 'kept') removed.push(claim);
    return { preview: claim, storage: pick(['local', 'replicated']), mebibytes: random.between(1, 4) * 256, way };
  }

  const draws = {
    preview,
    update: () => ({ update: true, isUndone: random.chance(1, 2) }),
    wait: () => ({ wait: true }),
    install,
    remove,
    back,
    prune: () => ({ prune: pick(removed) }),
    fill: () => ({ fill: random.between(1, diskGiB * 3) * 256 }),
    empty: () => ({ empty: true }),
    jump: () => ({ jump: pick([-30, 8, 400]) * 86_400_000 }),
  };
  const weights = () => ({
    install: 4,
    preview: 2,
    ...(installed.has('shop/data') && { update: 5 }),
    ...(removed.length > 0 && hourMs && { wait: 2 }),
    ...(installed.size > 0 && { remove: 8 }),
    ...(removed.length > 0 && { back: 3, prune: 1, fill: 4, empty: 1, jump: 1 }),
  });
  const drawStep = () => ({ ...draws[weighted(weights())](), ...(random.chance(1, 4) && { fault: drawFault() }) });
  const steps = [install(), install(), ...Array.from({ length: random.between(6, 10) }, drawStep)];
  return { seed, peers, diskGiB, hourMs, hasRepository: random.chance(1, 3), first: { version: 1 }, steps };
}
