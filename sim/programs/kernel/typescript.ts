// Compiles a TypeScript program with the compiler that its package has installed. Loaders such as tsx can't run in a
// program's thread, because they start threads and processes. Here, all starts and seeds also share the work.

import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { dirname, resolve } from 'node:path';
import { compileFunction } from 'node:vm';
import { messageOf } from '../../../sdk/environment.ts';
import { programLimits } from '../limits.ts';
import type { CompilerCalls, ModuleFormat } from '../protocol/messages.ts';

interface Compiler {
  /** The code has an inline source map. Throws on a syntax error. */
  compile(file: string, format: ModuleFormat): { code: string; format: ModuleFormat };
  /** Follows `paths` and `baseUrl` in tsconfig.json. */
  resolve(specifier: string, importer: string): string | undefined;
}

interface Esbuild {
  buildSync(options: object): {
    outputFiles: { text: string }[];
    metafile: { inputs: Record<string, { imports: { path: string }[] }> };
  };
}

interface TypeScript {
  sys: { fileExists(path: string): boolean };
  ModuleKind: Record<'CommonJS' | 'ESNext', number>;
  ScriptTarget: Record<'ES2022', number>;
  findConfigFile(folder: string, exists: (path: string) => boolean): string | undefined;
  getParsedCommandLineOfConfigFile(file: string, more: object, host: object): { options: Settings } | undefined;
  transpileModule(source: string, options: object): { outputText: string; diagnostics: { file?: object }[] };
  formatDiagnostics(diagnostics: object[], host: object): string;
  resolveModuleName(...args: [string, string, Settings, object]): { resolvedModule?: { resolvedFileName: string } };
}

type Settings = Record<string, unknown>;
type Compiled = ReturnType<CompilerCalls['compile']>;

/** Later versions have no `transpileModule`. */
const typeScriptVersionMax = 6;
const rememberedFilesMax = 5_000;
const byProgram = new Map<string, CompilerCalls | undefined>();

/** How to compile a TypeScript program. Undefined if the types are left to Node.js. */
export function compilerCallsFor(program: string, imageRoot: string): CompilerCalls | undefined {
  if (!/\.([cm]?ts|tsx)$/.test(program)) return undefined;
  if (!byProgram.has(program)) {
    if (byProgram.size === programLimits.rememberedProgramsMax) byProgram.clear();
    const compiler = compilerOfTsx(program) ?? compilerOfTypeScript(program);
    byProgram.set(program, compiler && callsOf(compiler, imageRoot));
  }
  return byProgram.get(program);
}

function callsOf(compiler: Compiler, imageRoot: string): CompilerCalls {
  const files = new Map<string, { source: string; compiled: Compiled }>();
  const aliases = new Map<string, string>();

  function compile(file: string, format: ModuleFormat): Compiled {
    try {
      const compiled = compiler.compile(file, format);
      const fits = Buffer.byteLength(JSON.stringify(compiled)) < programLimits.mailboxBytes / 2;
      return fits ? compiled : { error: `${file} is too large for the simulator; compile it first` };
    } catch (error) {
      // As in Node.js, a top-level `await` or `import.meta` makes it an ES module.
      return format === 'commonjs' ? compile(file, 'module') : { error: messageOf(error) };
    }
  }

  return {
    compile(path, format) {
      const file = resolve(imageRoot, path);
      const source = readFileSync(file, 'utf8');
      const known = files.get(file);
      if (known?.source === source) return known.compiled;
      const compiled = compile(file, format);
      if (files.size < rememberedFilesMax) files.set(file, { source, compiled });
      return compiled;
    },
    resolveAlias(specifier, importer) {
      const key = `${specifier} ${dirname(importer)}`;
      const found = aliases.get(key) ?? compiler.resolve(specifier, resolve(imageRoot, importer));
      if (found !== undefined && aliases.size < rememberedFilesMax) aliases.set(key, found);
      return found ?? null;
    },
  };
}

/** The path of its package.json. */
function findPackage(name: string, from: string): string | undefined {
  try {
    return createRequire(from).resolve(`${name}/package.json`);
  } catch {
    return undefined;
  }
}

function compilerOfTsx(program: string): Compiler | undefined {
  const tsx = findPackage('tsx', program);
  if (tsx === undefined || findPackage('esbuild', tsx) === undefined) return undefined;
  const esbuild = createRequire(tsx)('esbuild') as Esbuild;
  const common = { write: false, platform: 'node', target: `node${process.versions.node}`, logLevel: 'silent' };

  function build(file: string, format: ModuleFormat): ReturnType<Compiler['compile']> {
    const { outputFiles } = esbuild.buildSync({
      ...common,
      entryPoints: [file],
      absWorkingDir: dirname(file),
      format: format === 'module' ? 'esm' : 'cjs',
      sourcemap: 'inline',
      keepNames: true,
      logOverride: { 'empty-import-meta': 'error' },
    });
    return { code: outputFiles[0]?.text ?? '', format };
  }

  return {
    compile: build,
    resolve(specifier, importer) {
      const folder = dirname(importer);
      const loader = Object.fromEntries(['.ts', '.tsx', '.mts', '.cts', '.js'].map((ending) => [ending, 'text']));
      const stdin = { contents: `require(${JSON.stringify(specifier)})`, resolveDir: folder };
      try {
        const built = esbuild.buildSync({
          ...common,
          stdin,
          loader,
          absWorkingDir: folder,
          bundle: true,
          metafile: true,
        });
        const path = built.metafile.inputs['<stdin>']?.imports[0]?.path;
        return path && resolve(folder, path);
      } catch {
        return undefined;
      }
    },
  };
}

function compilerOfTypeScript(program: string): Compiler | undefined {
  const load = createRequire(program);
  const manifest = findPackage('typescript', program);
  if (manifest === undefined) return undefined;
  if (Number.parseInt((load(manifest) as { version: string }).version) > typeScriptVersionMax) return undefined;
  const ts = load('typescript') as TypeScript;
  const config = ts.findConfigFile(dirname(program), ts.sys.fileExists);
  const host = { ...ts.sys, onUnRecoverableConfigFileDiagnostic() {} };
  const given = config === undefined ? undefined : ts.getParsedCommandLineOfConfigFile(config, {}, host)?.options;
  const onlyChecksTypes = given === undefined || given['noEmit'] || given['erasableSyntaxOnly'];
  if (onlyChecksTypes && findPackage('ts-node', program) === undefined) return undefined;
  const settings = { target: ts.ScriptTarget.ES2022, esModuleInterop: true, ...given };
  // The code runs in the place of its source.
  const inPlace = { outDir: undefined, sourceRoot: undefined, rewriteRelativeImportExtensions: false };
  const mapped = { sourceMap: false, inlineSourceMap: true, inlineSources: true };
  const wording = { getCurrentDirectory: () => dirname(program), getCanonicalFileName: String, getNewLine: () => '\n' };

  function transpile(file: string, format: ModuleFormat): ReturnType<Compiler['compile']> {
    const module = format === 'module' ? ts.ModuleKind.ESNext : ts.ModuleKind.CommonJS;
    const { outputText, diagnostics } = ts.transpileModule(readFileSync(file, 'utf8'), {
      fileName: file,
      reportDiagnostics: true,
      compilerOptions: { ...settings, ...inPlace, ...mapped, module },
    });
    const mistakes = diagnostics.filter((each) => each.file !== undefined);
    if (mistakes.length > 0) throw new Error(ts.formatDiagnostics(mistakes, wording).trim());
    // TypeScript lets syntax through that only an ES module may have. This parses the code, and doesn't run it.
    if (format === 'commonjs') compileFunction(outputText);
    return { code: outputText, format };
  }

  return {
    compile: transpile,
    resolve: (specifier, importer) =>
      ts.resolveModuleName(specifier, importer, settings, ts.sys).resolvedModule?.resolvedFileName,
  };
}
