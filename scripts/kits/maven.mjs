// The Java kit as a Maven repository: the extension, the JCE provider, and the archive.
import { createHash } from 'node:crypto';
import { cpSync, readdirSync, readFileSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { ARTIFACTS, JAVA_TABLES_FOLDER } from '../../dist/native-files/artifacts.js';
import { packageFile, readVersion } from '../../dist/core/package-file.js';
import { write } from '../archive/runtime.mjs';
import { run } from '../archive/system-files.mjs';
import { SBOM_FILE } from '../build/pack-sbom.mjs';
import { formatPom, GROUP, KIT_POM } from './pom.mjs';

const VERSION = readVersion();
const SOURCES = packageFile('kits/java/src/main/java');
const RESOURCES = packageFile('kits/java/src/main/resources');
const COPY_JARS = 'org.apache.maven.plugins:maven-dependency-plugin:3.11.0:copy-dependencies';

const listJavaFiles = (folder) =>
  readdirSync(folder, { recursive: true, encoding: 'utf8' })
    .filter((name) => name.endsWith('.java'))
    .map((name) => join(folder, name));

function packJar(folder) {
  run('jar', ['-cf', `${folder}.jar`, '-C', folder, '.']);
  return `${folder}.jar`;
}

/** Builds the jars of sources and Javadoc, which Maven Central demands for each library. */
function packDocumentation(folder, roots, options = []) {
  const [sources, pages] = [join(folder, 'sources'), join(folder, 'javadoc')];
  for (const root of roots) cpSync(root, sources, { recursive: true });
  const quiet = ['-quiet', '-Xdoclint:none', '-notimestamp', '-encoding', 'UTF-8'];
  run('javadoc', [...quiet, ...options, '-d', pages, ...listJavaFiles(sources)]);
  return { '-sources': packJar(sources), '-javadoc': packJar(pages) };
}

/** Compiles the extension with javac's warnings as errors. */
function compileExtension(folder) {
  const [junit, classes] = [join(folder, 'junit'), join(folder, 'classes')];
  run('mvn', ['--quiet', '--batch-mode', '-f', KIT_POM, COPY_JARS, `-DoutputDirectory=${junit}`]);
  const options = [
    '--release',
    '25',
    '-g',
    '-parameters',
    `@${packageFile('scripts/build/java-warnings.txt')}`,
  ];
  const classPath = ['-cp', `${junit}/*`];
  run('javac', [...options, ...classPath, '-d', classes, ...listJavaFiles(SOURCES)]);
  cpSync(RESOURCES, classes, { recursive: true });
  return { '': packJar(classes), ...packDocumentation(folder, [SOURCES], classPath) };
}

/** The jars that are the same for all platforms. */
export const buildPortableJars = (folder) => ({
  extension: compileExtension(join(folder, 'extension')),
  provider: packDocumentation(
    join(folder, 'provider'),
    ['jce', JAVA_TABLES_FOLDER].map(packageFile),
  ),
});

/** @param entry its `jars` are paths, by the suffix of their classifier */
function addArtifact(repository, entry) {
  const { artifact, jars } = entry;
  const folder = join(repository, ...GROUP.split('.'), artifact, VERSION);
  const add = (ending, content) => {
    const path = join(folder, `${artifact}-${VERSION}${ending}`);
    write(path, content);
    for (const hash of ['md5', 'sha1']) {
      write(`${path}.${hash}`, createHash(hash).update(content).digest('hex'));
    }
  };
  add('.pom', formatPom(entry));
  for (const [suffix, path] of Object.entries(jars)) add(`${suffix}.jar`, readFileSync(path));
}

/**
 * The repositories of several platforms can be unpacked into one folder. They share the runtime's
 * POM, so `components` are those of all platforms.
 */
export function buildRepository({ file, root, platform }, { jars, components }, repository) {
  const content = join(dirname(repository), 'runtime');
  const runtime = `${content}.jar`;
  cpSync(file, join(content, `keyspan/runtime/${platform}.tar.gz`));
  cpSync(join(root, SBOM_FILE), join(content, 'META-INF/sbom', basename(SBOM_FILE)));
  run('jar', ['-c0f', runtime, '-C', content, '.']);
  addArtifact(repository, {
    artifact: 'keyspan-junit',
    description: 'Runs JUnit tests with Keyspan',
    jars: jars.extension,
  });
  addArtifact(repository, {
    artifact: 'keyspan-jce',
    description: "Keyspan's stand-in for CloudHSM's JCE provider",
    jars: { '': join(root, 'dist/native/any', ARTIFACTS.jce.file), ...jars.provider },
  });
  addArtifact(repository, {
    artifact: 'keyspan-runtime',
    description:
      "Keyspan's archive, which bundles Node.js and SoftHSM2. " +
      'Its file licenses/README.txt says where to get the source of each part.',
    jars: { [`-${platform}`]: runtime },
    components,
  });
}
