import { existsSync, readFileSync } from 'node:fs';
import { gunzipSync } from 'node:zlib';

interface ModelField {
  readonly shape: string;
  /** in REST protocols, such as `header` */
  readonly location?: string;
  readonly locationName?: string;
}

/** The parts of a shape in a service model that tests use. */
export interface ModelShape {
  readonly type: string;
  readonly required?: readonly string[];
  readonly members?: Readonly<Record<string, ModelField>>;
  readonly member?: { readonly shape: string };
  readonly key?: { readonly shape: string };
  readonly value?: { readonly shape: string };
  readonly enum?: readonly string[];
  readonly min?: number;
  readonly max?: number;
  readonly pattern?: string;
}

export interface ServiceModel {
  readonly operations: Readonly<
    Record<string, { readonly input: { shape: string }; readonly output?: { shape: string } }>
  >;
  readonly shapes: Readonly<Record<string, ModelShape>>;
}

/**
 * Where Debian's awscli keeps its models: in its own package, or in python3-botocore in older
 * releases.
 */
const PLACES = ['awscli/botocore', 'botocore'].flatMap((folder) =>
  ['', '.gz'].map((end) => ({ root: `/usr/lib/python3/dist-packages/${folder}/data`, end })),
);

/**
 * Loads AWS's model of a service.
 * @throws Error if awscli is not installed (scripts/test installs it)
 */
export function serviceModel(service: string, version: string): ServiceModel {
  const paths = PLACES.map(({ root, end }) => `${root}/${service}/${version}/service-2.json${end}`);
  const path = paths.find((one) => existsSync(one));
  if (path === undefined) throw new Error('install awscli: apt-get install awscli');
  const bytes = readFileSync(path);
  const text = path.endsWith('.gz') ? gunzipSync(bytes) : bytes;
  return JSON.parse(text.toString('utf8')) as ServiceModel;
}
