// Writes YAML that reads the same in YAML 1.2 and in Kubernetes' dialect.

import { Document, visit } from 'yaml';
import { plainValue } from '../../objects/values/yaml-scalars.ts';

export function yamlText(value: unknown, lineWidth = 80): string {
  const document = new Document(value, { aliasDuplicateObjects: false });
  visit(document, {
    Scalar(_, node) {
      const text = node.value;
      if (typeof text === 'string' && (text === '<<' || plainValue(text) !== text)) node.type = 'QUOTE_DOUBLE';
    },
  });
  return document.toString({ lineWidth });
}
