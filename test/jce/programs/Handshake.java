import com.amazonaws.cloudhsm.jce.provider.CloudHsmProvider;
import com.amazonaws.cloudhsm.jce.provider.attributes.KeyAttributesMap;
import java.io.File;
import java.io.FileInputStream;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.nio.charset.StandardCharsets;
import java.security.KeyFactory;
import java.security.KeyStore;
import java.security.Security;
import java.util.HexFormat;
import java.util.List;
import java.util.concurrent.FutureTask;
import javax.net.ssl.KeyManagerFactory;
import javax.net.ssl.SSLContext;
import javax.net.ssl.SSLSocket;
import javax.net.ssl.TrustManagerFactory;

/**
 * Serves TLS with a key in the HSM, and connects to itself. The arguments are the key store's file
 * and the key's alias. The provider is the last one, unless java.security makes it the first.
 */
public final class Handshake {
  private static final char[] PASSWORD = "changeit".toCharArray();

  private Handshake() {}

  public static void main(String[] args) throws Exception {
    boolean isFirst = Security.getProviders()[0] instanceof CloudHsmProvider;
    if (!isFirst) {
      Check.addProvider();
    }
    int keyCount = countKeys();
    KeyStore store = KeyStore.getInstance(Check.HSM);
    store.load(new FileInputStream(args[0]), PASSWORD);
    SSLContext context = createContext(store);
    for (String protocol : List.of("TLSv1.2", "TLSv1.3")) {
      Check.check(protocol, () -> connect(context, protocol));
    }
    Check.check("the file is PKCS #12", () -> readFile(store, args[0], args[1]));
    Check.check("the JDK has added no key to the HSM", () -> Check.equal(keyCount, countKeys()));
    Check.check(
        "the application gets the first provider",
        () ->
            Check.equal(
                isFirst, KeyFactory.getInstance("EC").getProvider() instanceof CloudHsmProvider));
  }

  private static int countKeys() throws Exception {
    return Check.openStore().getKeys(new KeyAttributesMap()).size();
  }

  private static SSLContext createContext(KeyStore store) throws Exception {
    KeyManagerFactory keys = KeyManagerFactory.getInstance("SunX509");
    keys.init(store, PASSWORD);
    TrustManagerFactory trust = TrustManagerFactory.getInstance("SunX509");
    trust.init(store);
    SSLContext context = SSLContext.getInstance("TLS");
    context.init(keys.getKeyManagers(), trust.getTrustManagers(), null);
    return context;
  }

  private static void readFile(KeyStore store, String path, String alias) throws Exception {
    KeyStore.Entry entry =
        KeyStore.getInstance(new File(path), PASSWORD)
            .getEntry(
                HexFormat.of().formatHex(alias.getBytes(StandardCharsets.UTF_8)),
                new KeyStore.PasswordProtection(PASSWORD));
    Check.equal(store.getCertificate(alias), ((KeyStore.PrivateKeyEntry) entry).getCertificate());
  }

  private static void connect(SSLContext context, String protocol) throws Exception {
    InetAddress loopback = InetAddress.getLoopbackAddress();
    try (ServerSocket server = context.getServerSocketFactory().createServerSocket(0, 1, loopback);
        SSLSocket client =
            (SSLSocket) context.getSocketFactory().createSocket(loopback, server.getLocalPort())) {
      FutureTask<Integer> served =
          new FutureTask<>(
              () -> {
                try (Socket socket = server.accept()) {
                  return socket.getInputStream().read();
                }
              });
      new Thread(served).start();
      client.setEnabledProtocols(new String[] {protocol});
      client.getOutputStream().write(7);
      Check.equal(7, served.get());
    }
  }
}
