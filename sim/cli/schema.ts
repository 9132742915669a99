// `sim schema`: prints the JSON Schema of scenario files.

import { Command } from 'commander';

export function schemaCommand(): Command {
  return new Command('schema').description('print the JSON Schema of scenario files, for editors').action(async () => {
    const { scenarioJsonSchema } = await import('../scenario/file/schema.ts');
    console.log(JSON.stringify(scenarioJsonSchema(), null, 2));
  });
}
