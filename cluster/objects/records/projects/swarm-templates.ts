// Swarm's templates, such as `{{.Node.Hostname}}`. The node fills them in, so a value stays whole in its Secret.

import { textAt } from '../../fields.ts';
import { shoalKey } from '../../keys.ts';

export const swarmTaskAnnotation = shoalKey('swarm-task');

/** The annotation's value, as JSON. */
export interface SwarmTask {
  /** `STACK_SERVICE`. */
  readonly service: string;
  /** Undefined for a global service, whose slot is its node. */
  readonly slot?: string | undefined;
  /** A template for the host name. */
  readonly hostname?: string | undefined;
}

interface TaskPod {
  readonly metadata: {
    readonly name: string;
    readonly uid?: string;
    readonly annotations?: Readonly<Record<string, string>> | undefined;
  };
  readonly spec: object;
}

export const placeholders = [
  '.Node.Hostname',
  '.Node.ID',
  '.Service.Name',
  '.Task.ID',
  '.Task.Name',
  '.Task.Slot',
] as const;

const actionPattern = /\{\{([^{}]*|\s*"[^"\\]*"\s*)\}\}/g;
const swarmField = /\.(Service\.(ID|Name|Labels)|Node\.(ID|Hostname|Platform)|Task\.(ID|Name|Slot))\b/;
const quotedText = /^"([^"\\]*)"$/;

/** What is between each pair of braces. Programs have templates too, so it is empty unless one is typical of Swarm. */
export function actionsIn(text: string): string[] {
  const actions = [...text.matchAll(actionPattern)].map(([, action = '']) => action.trim());
  return actions.some((action) => swarmField.test(action) || action === '"{{"') ? actions : [];
}

/** A placeholder, or text in quotes, which stands for itself. */
export const isKnownAction = (action: string): boolean =>
  placeholders.some((each) => each === action) || quotedText.test(action);

/** Returns the text as it is, unless the pod has the annotation. */
export function withTemplatesFilled(text: string, pod: TaskPod): string {
  const task = taskOf(pod);
  if (task === null || actionsIn(text).length === 0) return text;
  const node = textAt(pod.spec, 'nodeName');
  const values: Record<(typeof placeholders)[number], string> = {
    '.Node.Hostname': node,
    '.Node.ID': node,
    '.Service.Name': task.service,
    '.Task.ID': pod.metadata.uid ?? '',
    '.Task.Name': pod.metadata.name,
    '.Task.Slot': task.slot ?? node,
  };
  const byAction = new Map(Object.entries(values));
  return text.replaceAll(
    actionPattern,
    (whole, action: string) => byAction.get(action.trim()) ?? quotedText.exec(action.trim())?.[1] ?? whole,
  );
}

/** Undefined unless the pod's host name is a template. */
export function templatedHostname(pod: TaskPod): string | undefined {
  const template = taskOf(pod)?.hostname;
  return template && withTemplatesFilled(template, pod).replaceAll(/[^\w.-]/g, '-');
}

function taskOf({ metadata }: TaskPod): SwarmTask | null {
  const text = metadata.annotations?.[swarmTaskAnnotation];
  if (text === undefined) return null;
  try {
    const task: unknown = JSON.parse(text);
    return {
      service: textAt(task, 'service'),
      slot: textAt(task, 'slot') || undefined,
      hostname: textAt(task, 'hostname') || undefined,
    };
  } catch {
    return null;
  }
}
