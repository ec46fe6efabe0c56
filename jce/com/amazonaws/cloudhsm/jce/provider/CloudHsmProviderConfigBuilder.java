package com.amazonaws.cloudhsm.jce.provider;

import java.util.Objects;

/** Builds a {@link CloudHsmProviderConfig}. */
public class CloudHsmProviderConfigBuilder {
  private CloudHsmCluster cluster;
  private CloudHsmLoggingConfig logging;

  public CloudHsmProviderConfigBuilder withCluster(CloudHsmCluster cluster) {
    this.cluster = cluster;
    return this;
  }

  public CloudHsmProviderConfigBuilder withCloudHsmLogging(CloudHsmLoggingConfig logging) {
    this.logging = logging;
    return this;
  }

  public CloudHsmProviderConfig build() {
    Objects.requireNonNull(cluster, "A configuration needs withCluster");
    return new CloudHsmProviderConfig(cluster, logging);
  }
}
