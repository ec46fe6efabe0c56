package com.amazonaws.cloudhsm.jce.provider;

import java.util.ArrayList;
import java.util.EnumMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;

/** Builds a {@link CloudHsmCluster}. */
public class CloudHsmClusterBuilder {
  private final List<CloudHsmServer> servers = new ArrayList<>();
  private final Map<OptionalParameters, Boolean> options = new EnumMap<>(OptionalParameters.class);
  private String identifier;
  private String caFile;

  /** Sets the name under which the provider is registered. */
  public CloudHsmClusterBuilder withClusterUniqueIdentifier(String identifier) {
    this.identifier = identifier;
    return this;
  }

  public CloudHsmClusterBuilder withHsmCAFilePath(String caFile) {
    this.caFile = caFile;
    return this;
  }

  /** Adds an HSM. */
  public CloudHsmClusterBuilder withServer(CloudHsmServer server) {
    servers.add(Objects.requireNonNull(server, "server"));
    return this;
  }

  public CloudHsmClusterBuilder withOptions(OptionalParameters option, Boolean value) {
    options.put(option, value);
    return this;
  }

  public CloudHsmCluster build() {
    Objects.requireNonNull(caFile, "A cluster needs withHsmCAFilePath");
    return new CloudHsmCluster(identifier, caFile, servers, options);
  }
}
