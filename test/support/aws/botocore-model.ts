import { execFileSync } from 'node:child_process';
import { currentPython } from '../programs/current-python.js';

interface ModelField {
  readonly shape: string;
  /** in REST protocols, such as `header` */
  readonly location?: string;
  readonly locationName?: string;
  readonly queryName?: string;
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

interface ModelOperation {
  readonly http: { readonly method: string; readonly requestUri: string };
  readonly input: { readonly shape: string };
  readonly output?: { readonly shape: string };
}

export interface ServiceModel {
  readonly operations: Readonly<Record<string, ModelOperation>>;
  readonly shapes: Readonly<Record<string, ModelShape>>;
}

const PRINT_MODEL = `
import botocore.loaders, json, sys
json.dump(botocore.loaders.Loader().load_service_model(sys.argv[1], "service-2"), sys.stdout)`;

/** Loads AWS's model of a service from the pinned botocore, which only slow tests may install. */
export function currentServiceModel(service: string): ServiceModel {
  const options = { encoding: 'utf8', maxBuffer: 64 << 20 } as const;
  const text = execFileSync(currentPython(), ['-c', PRINT_MODEL, service], options);
  return JSON.parse(text) as ServiceModel;
}
