// Bundles the web console into the four files that the daemon serves.
import { copyFileSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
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
  const { output } = await bundle.write({ file: `${TARGET}/console.js`, minify: true });
  await bundle.close();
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
