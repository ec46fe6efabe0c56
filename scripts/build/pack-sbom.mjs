// The CycloneDX bill of materials. Without it, scanners cannot see the packages in our bundles.
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import cyclonedx from '@cyclonedx/cyclonedx-library';
import { PackageURL } from 'packageurl-js';
import parseLicence from 'spdx-expression-parse';

const { Contrib, Enums, Models, Serialize, Spec, Validation } = cyclonedx;

/**
 * @typedef {object} Part
 * @property {string} name
 * @property {string} [version] is left out if the packing machine does not know it
 * @property {string} license
 * @property {string} purl its package URL, by which scanners look it up
 * @property {string} [cpe] its name in the NVD, for software that no registry has
 * @property {string} [description]
 * @property {'Library' | 'Application'} [type] CycloneDX's type of component; by default `Library`
 * @property {System} [system] the distribution that has packaged it
 * @property {string} [sourcePackage] the name under which that distribution lists its advisories
 */

/**
 * @typedef {object} System
 * @property {string} name its `ID` in /etc/os-release
 * @property {string} version
 */

export const SBOM_FILE = 'dist/sbom.cdx.json';
const SPECIFICATION = Spec.Spec1dot6;
const licences = new Contrib.License.Factories.LicenseFactory(parseLicence);

/** @returns {Part} */
export function describeNpmPackage({ name, version, license }) {
  const [unscoped, scope] = name.split('/').toReversed();
  const purl = new PackageURL('npm', scope, unscoped, version).toString();
  return { name, version, license, purl };
}

function createComponent({ type = 'Library', name, license, sourcePackage, ...fields }) {
  const properties = { ...fields, bomRef: fields.purl };
  const component = new Models.Component(Enums.ComponentType[type], name, properties);
  component.licenses.add(licences.makeFromString(license));
  // Trivy ignores the package URL's `upstream`, and would not know that libcrypto3 is OpenSSL
  if (sourcePackage) {
    component.properties.add(new Models.Property('aquasecurity:trivy:SrcName', sourcePackage));
  }
  return component;
}

/**
 * Trivy looks up a distribution's packages only if the distribution is a component too.
 * @param {System} system
 */
function createSystemComponent({ name, version }) {
  return new Models.Component(Enums.ComponentType.OperatingSystem, name, {
    version,
    bomRef: `${name}-${version}`,
    description: 'The distribution that the system libraries come from. It is not included.',
  });
}

/**
 * Writes the file of the package in `root`.
 * @param {Part[]} parts what the package contains, besides Keyspan
 * @throws Error if the result does not match CycloneDX's schema
 */
export async function writeSbom(root, parts) {
  const manifest = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'));
  const keyspan = createComponent({ ...describeNpmPackage(manifest), type: 'Application' });
  const bom = new Models.Bom({
    serialNumber: Contrib.Bom.Utils.randomSerialNumber(),
    metadata: new Models.Metadata({ component: keyspan, timestamp: new Date() }),
  });
  const distinct = new Map(parts.map((part) => [part.purl, part]));
  for (const part of distinct.values()) {
    const component = createComponent(part);
    bom.components.add(component);
    keyspan.dependencies.add(component.bomRef);
  }
  const system = parts.find((part) => part.system)?.system;
  if (system) bom.components.add(createSystemComponent(system));
  const serializer = new Serialize.JsonSerializer(
    new Serialize.JSON.Normalize.Factory(SPECIFICATION),
  );
  const json = serializer.serialize(bom, { sortLists: true, space: 2 });
  const errors = await new Validation.JsonStrictValidator(SPECIFICATION.version).validate(json);
  if (errors) throw new Error(`${SBOM_FILE} would be invalid: ${JSON.stringify(errors)}`);
  writeFileSync(join(root, SBOM_FILE), `${json}\n`);
}

/** @returns {Part[]} */
export function readSbom(root) {
  const { components } = JSON.parse(readFileSync(join(root, SBOM_FILE), 'utf8'));
  const parts = components.filter(({ type }) => type !== Enums.ComponentType.OperatingSystem);
  return parts.map(({ name, version, purl, licenses: [{ expression, license }] }) => ({
    name,
    version,
    purl,
    license: expression ?? license.id ?? license.name,
  }));
}
