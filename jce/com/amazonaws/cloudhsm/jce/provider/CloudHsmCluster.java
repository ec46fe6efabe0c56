package com.amazonaws.cloudhsm.jce.provider;

import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/** How to reach a cluster. */
public class CloudHsmCluster {
  /** The provider's name, or null for a random one. */
  final String identifier;

  final String caFile;
  final List<CloudHsmServer> servers;
  final Map<OptionalParameters, Boolean> options;

  CloudHsmCluster(
      String identifier,
      String caFile,
      List<CloudHsmServer> servers,
      Map<OptionalParameters, Boolean> options) {
    this.identifier = identifier;
    this.caFile = caFile;
    this.servers = new ArrayList<>(servers);
    this.options = new HashMap<>(options);
  }

  public static CloudHsmClusterBuilder builder() {
    return new CloudHsmClusterBuilder();
  }
}
