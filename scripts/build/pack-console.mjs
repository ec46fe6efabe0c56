// Bundles the web console into the files that the daemon serves.
import { copyFileSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { rolldown } from 'rolldown';

const [SOURCE, TARGET] = ['src/console/pages', 'dist/console/pages'];

/** @returns the modules that were read */
export async function packConsole() {
  const bundle = await rolldown({
    input: `${SOURCE}/main.tsx`,
    platform: 'browser',
    tsconfig: `${SOURCE}/tsconfig.json`,
    // this also refuses Node's modules, which a browser does not have
    onwarn: (warning) => {
      throw new Error(warning.message);
    },
  });
  const { output } = await bundle.write({
    dir: TARGET,
    entryFileNames: 'console.js',
    // with the hash, a tab that outlives an upgrade cannot mix the code of two versions
    chunkFileNames: '[name]-[hash].js',
    // what the shell needs is one file, and not one for each set of pages that share a part of it
    codeSplitting: { groups: [{ name: 'shell', tags: ['$initial'] }] },
    minify: true,
  });
  await bundle.close();
  const written = new Set(output.map(({ fileName }) => fileName));
  for (const file of readdirSync(TARGET)) {
    if (file.endsWith('.js') && !written.has(file)) rmSync(`${TARGET}/${file}`);
  }
  for (const file of ['page.html', 'icon.svg'])
    copyFileSync(`${SOURCE}/${file}`, `${TARGET}/${file}`);
  writeFileSync(`${TARGET}/console.css`, readStyles());
  return output.flatMap(({ moduleIds = [] }) => moduleIds);
}

/** The shared style sheets come first, so that those of the pages can override them. */
function readStyles() {
  const all = readdirSync(SOURCE, { recursive: true, encoding: 'utf8' });
  const files = all.filter((file) => file.endsWith('.css'));
  const rank = (file) => `${file.startsWith('styles/') ? 0 : 1}${file}`;
  const sorted = files.sort((a, b) => (rank(a) < rank(b) ? -1 : 1));
  return sorted.map((file) => readFileSync(`${SOURCE}/${file}`, 'utf8')).join('\n');
}
