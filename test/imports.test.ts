// Tests are not type-checked, and vitest imports a name that does not exist as `undefined`.
// `toThrow(undefined)` then accepts any error.

// @peculiar/x509 does not load without it
import 'reflect-metadata';
import { parseSync } from 'rolldown/utils';
import { expect, test } from 'vitest';
import { resolveImport } from '../scripts/testing/imports.mjs';
import { read } from '../scripts/testing/test-files.mjs';
import { packageFile } from '../src/core/package-file.js';
import { readFiles, type SourceFile } from './support/tidy.js';

const exportsByModule = new Map<string, unknown[]>();

/** Parses the file, because loading a helper may register hooks or start programs. */
function parseExports(path: string): unknown[] {
  const entries = parseSync(path, read(path)).module.staticExports.flatMap(
    ({ entries }) => entries,
  );
  return entries.filter(({ isType }) => !isType).map(({ exportName }) => exportName.name);
}

async function loadExports(specifier: string): Promise<string[]> {
  const module = await import(specifier);
  // Node.js does not detect all exports of a CommonJS package
  return [...Object.keys(module), ...Object.keys(module.default ?? {})];
}

async function listExports(importer: string, specifier: string): Promise<unknown[]> {
  const path = resolveImport(importer, specifier);
  const id = path ?? specifier;
  const names = exportsByModule.get(id) ?? (path ? parseExports(path) : await loadExports(id));
  exportsByModule.set(id, names);
  return names;
}

async function findMissingImports({ path, text }: SourceFile): Promise<string[]> {
  const missing: string[] = [];
  for (const { moduleRequest, entries } of parseSync(path, text).module.staticImports) {
    for (const { importName, isType } of entries) {
      if (isType || importName.name === null) continue;
      const exported = await listExports(path, moduleRequest.value);
      if (!exported.includes(importName.name)) missing.push(importName.name);
    }
  }
  return missing;
}

test('the tests of all tiers import only names that their modules export', async () => {
  const files = readFiles(packageFile('.'), ['test']).filter(({ path }) => path.endsWith('.ts'));
  expect(files.length).toBeGreaterThan(100);
  for (const file of files) expect.soft(await findMissingImports(file), file.path).toEqual([]);
});

test.each([
  ['the product', '../src/core/errors.js', 'KeyspanError', 'NoSuchError'],
  ['the product, which has only a type', '../src/core/errors.js', 'type ErrorDetail', 'ErrorCode'],
  ['a helper', './support/refusal.js', 'refused as renamed', 'accepted'],
  ['a package', '@aws-sdk/client-kms', 'NotFoundException', 'NotFoundError'],
  ['Node.js', 'node:fs', 'readFileSync', 'readFolderSync'],
])('a name is found to be missing from %s', async (_source, specifier, right, wrong) => {
  const text = `import { ${right}, ${wrong} } from '${specifier}';`;
  expect(await findMissingImports({ path: 'test/a.test.ts', text })).toEqual([wrong]);
});
