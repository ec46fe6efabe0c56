import { Gauge, Registry, collectDefaultMetrics } from 'prom-client';

/** The labels of a series. They must have low cardinality, so never use key ids or principals. */
export type Labels = Readonly<Record<string, string>>;

export interface Sample {
  /** `_bucket`, `_sum` and `_count` of a histogram */
  readonly suffix?: string;
  readonly labels: Labels;
  readonly value: number;
}

/** All series of one metric; `samples` is called when the metrics are read. */
export interface Family {
  readonly name: string;
  readonly help: string;
  readonly type: 'counter' | 'gauge' | 'histogram';
  readonly samples: () => readonly Sample[];
}

type Answer = Awaited<ReturnType<Gauge['get']>>;

/** Lets the library's registry render values that are counted in `Metrics`. */
class FamilyGauge extends Gauge {
  readonly #family: Family;

  constructor(family: Family, registry: Registry) {
    super({ name: family.name, help: family.help, registers: [registry] });
    this.#family = family;
  }

  override async get(): Promise<Answer> {
    const { name, help, type, samples } = this.#family;
    const values = samples().map(({ suffix = '', labels, value }) => ({
      metricName: name + suffix,
      labels,
      value,
    }));
    // the declared type is a numeric enum that the library does not use
    return { ...(await super.get()), name, help, type: type as unknown as Answer['type'], values };
  }
}

/** The given families and the process's own metrics, in Prometheus's text format. */
export class Exposition {
  readonly #registry = new Registry();

  constructor(families: readonly Family[]) {
    for (const family of families) void new FamilyGauge(family, this.#registry);
    collectDefaultMetrics({ register: this.#registry });
  }

  get contentType(): string {
    return this.#registry.contentType;
  }

  async text(): Promise<string> {
    return await this.#registry.metrics();
  }
}
