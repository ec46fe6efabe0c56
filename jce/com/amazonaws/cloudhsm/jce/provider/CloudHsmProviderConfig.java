package com.amazonaws.cloudhsm.jce.provider;

import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Random;
import java.util.UUID;
import java.util.concurrent.ThreadLocalRandom;

/** A provider's configuration, in place of {@code cloudhsm-jce.cfg}. */
public class CloudHsmProviderConfig {
  private final CloudHsmCluster cluster;
  private final CloudHsmLoggingConfig logging;

  CloudHsmProviderConfig(CloudHsmCluster cluster, CloudHsmLoggingConfig logging) {
    this.cluster = cluster;
    this.logging = logging;
  }

  public static CloudHsmProviderConfigBuilder builder() {
    return new CloudHsmProviderConfigBuilder();
  }

  String chooseProviderName() {
    // not from SecureRandom, which another CloudHSM provider may be serving
    Random random = ThreadLocalRandom.current();
    return cluster.identifier != null
        ? cluster.identifier
        : new UUID(random.nextLong(), random.nextLong()).toString();
  }

  /** Returns the content of the equivalent configuration file. */
  String toJson() {
    List<Json> servers = new ArrayList<>();
    for (CloudHsmServer server : cluster.servers) {
      servers.add(new Json().put("hostname", server.hostIp).put("port", server.port));
    }
    Json options =
        new Json()
            .put(
                "validate_key_at_init",
                cluster.options.get(OptionalParameters.VALIDATE_KEY_AT_INIT))
            .put(
                "disable_key_availability_check",
                cluster.options.get(OptionalParameters.KEY_AVAILABILITY_CHECK));
    Json access =
        new Json()
            .put("hsm_ca_file", cluster.caFile)
            .put("servers", servers)
            .put("options", options);
    Json file =
        new Json()
            .put(
                "clusters",
                Collections.singletonList(new Json().put("type", "hsm1").put("cluster", access)));
    if (logging != null) {
      Json settings = new Json();
      logging.settings.forEach(settings::put);
      file.put("logging", settings);
    }
    return file.toString();
  }
}
