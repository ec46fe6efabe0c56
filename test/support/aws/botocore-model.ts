import { execFileSync } from 'node:child_process';
import { existsSync, readFileSync } from 'node:fs';
import { gunzipSync } from 'node:zlib';
import { currentPython } from '../programs/current-python.js';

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
  readonly exception?: boolean;
}

export interface ServiceModel {
  readonly operations: Readonly<
    Record<string, { readonly input: { shape: string }; readonly output?: { shape: string } }>
  >;
  readonly shapes: Readonly<Record<string, ModelShape>>;
}

/** Where the system's botocore keeps its models, compressed in newer versions. */
const MODELS = '/usr/lib/python3/dist-packages/botocore/data';

/**
 * Loads AWS's model of a service.
 * @throws Error if boto3 is not installed (scripts/test installs it)
 */
export function serviceModel(service: string, version: string): ServiceModel {
  const paths = ['', '.gz'].map((end) => `${MODELS}/${service}/${version}/service-2.json${end}`);
  const path = paths.find((one) => existsSync(one));
  if (path === undefined) throw new Error('install boto3: apt-get install python3-boto3');
  const bytes = readFileSync(path);
  const text = path.endsWith('.gz') ? gunzipSync(bytes) : bytes;
  return JSON.parse(text.toString('utf8')) as ServiceModel;
}

const PRINT_MODEL = `
import botocore.loaders, json, sys
json.dump(botocore.loaders.Loader().load_service_model(sys.argv[1], "service-2"), sys.stdout)`;

/** Loads a model from a current botocore, which only slow tests may install. */
export function currentServiceModel(service: string): ServiceModel {
  const options = { encoding: 'utf8', maxBuffer: 64 << 20 } as const;
  const text = execFileSync(currentPython(), ['-c', PRINT_MODEL, service], options);
  return JSON.parse(text) as ServiceModel;
}
