import { readFileSync } from 'node:fs';
import { Spec, Validation } from '@cyclonedx/cyclonedx-library';
import { expect } from 'vitest';

export const SBOM = 'dist/sbom.cdx.json';

interface Sbom {
  readonly metadata: { readonly component: { readonly purl: string } };
  readonly components: readonly { type: string; name: string; version?: string; purl?: string }[];
}

const validator = new Validation.JsonStrictValidator(Spec.Version.v1dot6);

/** Reads a bill of materials, and expects it to match CycloneDX's schema. */
export async function readValidSbom(path: string): Promise<Sbom> {
  const json = readFileSync(path, 'utf8');
  expect(await validator.validate(json)).toBeNull();
  return JSON.parse(json) as Sbom;
}
