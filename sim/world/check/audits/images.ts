// Pushed images: no node deletes a copy that counts, and each image has its copies again after the faults
// (docs/guides/images.md).

import { blobId, blobsOf, storedImages } from '../../../../cluster/objects/stored-images.ts';
import type { StoredImage } from '../../../../cluster/objects/stored-images.ts';
import { list } from '../../../../cluster/state/query.ts';
import { firstFinding } from './audit.ts';
import type { Audit, AuditContext } from './audit.ts';

const oracle = 'images-are-kept';
const copiesMax = 3;

export function auditImages({ report, history, nodes, equipment: { images: store } }: AuditContext): Audit {
  if (store === undefined) return {};
  const images = (): readonly StoredImage[] => list<StoredImage>(history.state, storedImages);
  const idsOf = ({ builds }: StoredImage): string[] => blobsOf(builds).map(blobId);
  const isWholeOn = (node: string, image: StoredImage): boolean =>
    idsOf(image).every((id) => store.blobsOn(node).has(id));

  store.onDeletion = (node, blob) => {
    const image = images().find((each) => each.copies.includes(node) && idsOf(each).includes(blob));
    if (image !== undefined)
      report(oracle, `${node} deleted a blob of ${image.digest}, although it is listed with a copy`);
  };

  function missing(image: StoredImage): string | null {
    const live = nodes().flatMap(({ name, lost, isWorker }) => (lost || isWorker ? [] : name));
    const listed = image.copies.filter((name) => live.includes(name));
    const empty = listed.find((name) => !isWholeOn(name, image));
    if (empty !== undefined) return `${empty} is listed with a copy of ${image.digest}, but has none`;
    const isLost = !live.some((name) => isWholeOn(name, image));
    const wanted = Math.min(copiesMax, live.length);
    return isLost || listed.length === wanted
      ? null
      : `${image.digest} has ${listed.length} copies; expected ${wanted}`;
  }

  return { unsettled: () => firstFinding(oracle, images(), missing) };
}
