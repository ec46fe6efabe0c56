// A POM with all that Maven Central demands.
import { readFileSync } from 'node:fs';
import { packageFile, readVersion } from '../../dist/core/package-file.js';
import { groupByLicence, REPOSITORY } from './project.mjs';

export const KIT_POM = packageFile('kits/java/pom.xml');
export const [, GROUP] = /<groupId>(.+?)</.exec(readFileSync(KIT_POM, 'utf8'));

const formatLicence = ({ license, names }) => `
    <license>
      <name>${license}</name>
      <url>https://spdx.org/licenses/${/[\w.-]+/.exec(license)[0]}.html</url>
      <comments>Applies to: ${names}</comments>
    </license>`;

const formatOrigin = ({ owner, url }) => `
  <url>${url}</url>
  <scm>
    <url>${url}</url>
    <connection>scm:git:${url}.git</connection>
    <developerConnection>scm:git:${url}.git</developerConnection>
  </scm>
  <developers>
    <developer><name>${owner}</name><url>https://github.com/${owner}</url></developer>
  </developers>`;

/** No artifact has dependencies: a project brings its own JUnit. */
export const formatPom = ({ artifact, description, jars, components = [] }) =>
  `<?xml version="1.0" encoding="UTF-8"?>
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>${GROUP}</groupId>
  <artifactId>${artifact}</artifactId>
  <version>${readVersion()}</version>
  <packaging>${'' in jars ? 'jar' : 'pom'}</packaging>
  <name>${artifact}</name>
  <description>${description}</description>${REPOSITORY ? formatOrigin(REPOSITORY) : ''}
  <licenses>${groupByLicence(components).map(formatLicence).join('')}
  </licenses>
</project>
`;
