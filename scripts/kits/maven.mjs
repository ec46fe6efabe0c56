// The Java kit as a Maven repository: the extension, the JCE provider, and the archive.
import { createHash } from 'node:crypto';
import { cpSync, readdirSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { ARTIFACTS } from '../../dist/installation/native/artifacts.js';
import { packageFile, readVersion } from '../../dist/core/package-file.js';
import { write } from '../archive/runtime.mjs';
import { run } from '../archive/system-files.mjs';

const VERSION = readVersion();
const SOURCES = packageFile('kits/java/src/main/java');
const COPY_JARS = 'org.apache.maven.plugins:maven-dependency-plugin:3.6.1:copy-dependencies';

/** Compiles the extension with all of javac's warnings as errors, and returns its two jars. */
export function compileExtension(folder) {
  const [junit, classes, jar, sources] = ['junit', 'classes', 'main.jar', 'sources.jar'].map(
    (name) => join(folder, name),
  );
  const pom = packageFile('kits/java/pom.xml');
  run('mvn', ['--quiet', '--batch-mode', '-f', pom, COPY_JARS, `-DoutputDirectory=${junit}`]);
  const files = readdirSync(SOURCES, { recursive: true, encoding: 'utf8' })
    .filter((name) => name.endsWith('.java'))
    .map((name) => join(SOURCES, name));
  const options = ['--release', '17', '-g', '-parameters', '-Xlint:all', '-Werror'];
  run('javac', [...options, '-cp', `${junit}/*`, '-d', classes, ...files]);
  run('jar', ['-cf', jar, '-C', classes, '.']);
  run('jar', ['-cf', sources, '-C', SOURCES, '.']);
  return { '': jar, '-sources': sources };
}

/** No artifact has dependencies: a project brings its own JUnit. */
const formatPom = (artifact, description) => `<?xml version="1.0" encoding="UTF-8"?>
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>keyspan</groupId>
  <artifactId>${artifact}</artifactId>
  <version>${VERSION}</version>
  <description>${description}</description>
  <licenses><license><name>Apache-2.0</name></license></licenses>
</project>
`;

/** @param jars their paths, by the suffix of their classifier */
function addArtifact(repository, { artifact, description, jars }) {
  const add = (ending, content) => {
    const path = join(repository, 'keyspan', artifact, VERSION, `${artifact}-${VERSION}${ending}`);
    write(path, content, 0o644);
    write(`${path}.sha1`, createHash('sha1').update(content).digest('hex'), 0o644);
  };
  add('.pom', formatPom(artifact, description));
  for (const [suffix, path] of Object.entries(jars)) add(`${suffix}.jar`, readFileSync(path));
}

/** The repositories of several platforms can be unpacked into one folder. */
export function buildRepository({ file, root, platform }, extension, repository) {
  const content = join(dirname(repository), 'runtime');
  const runtime = `${content}.jar`;
  cpSync(file, join(content, `keyspan/runtime/${platform}.tar.gz`));
  run('jar', ['-c0f', runtime, '-C', content, '.']);
  const provider = join(root, 'dist/native/any', ARTIFACTS.jce.file);
  const artifacts = [
    ['keyspan-junit', 'Runs JUnit 5 tests with Keyspan', extension],
    ['keyspan-jce', "Keyspan's stand-in for CloudHSM's JCE provider", { '': provider }],
    ['keyspan-runtime', "Keyspan's archive for one platform", { [`-${platform}`]: runtime }],
  ];
  for (const [artifact, description, jars] of artifacts) {
    addArtifact(repository, { artifact, description, jars });
  }
}
