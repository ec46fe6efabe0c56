import com.fasterxml.jackson.annotation.JsonInclude;
import com.fasterxml.jackson.databind.*;
import com.fasterxml.jackson.databind.json.JsonMapper;
import com.fasterxml.jackson.datatype.jsr310.JavaTimeModule;
import java.net.URI;
import java.util.*;
import software.amazon.awssdk.auth.credentials.AwsBasicCredentials;
import software.amazon.awssdk.awscore.exception.AwsServiceException;
import software.amazon.awssdk.core.*;
import software.amazon.awssdk.core.client.config.SdkClientConfiguration;
import software.amazon.awssdk.core.client.handler.*;
import software.amazon.awssdk.core.http.HttpResponseHandler;
import software.amazon.awssdk.http.SdkHttpMethod;
import software.amazon.awssdk.protocols.core.*;
import software.amazon.awssdk.protocols.json.*;
import software.amazon.awssdk.protocols.rpcv2.SmithyRpcV2CborProtocolFactory;
import software.amazon.awssdk.regions.Region;
import software.amazon.awssdk.services.cloudhsmv2.CloudHsmV2Client;
import software.amazon.awssdk.services.cloudhsmv2.model.*;

/** Calls CloudHSM with AWS's SDK. Reads lines of `ACTION JSON`, and answers each with JSON. */
public class Caller {
  static final ObjectMapper JSON =
      JsonMapper.builder()
          .addModule(new JavaTimeModule())
          .propertyNamingStrategy(PropertyNamingStrategies.UPPER_CAMEL_CASE)
          .serializationInclusion(JsonInclude.Include.NON_NULL)
          .disable(
              SerializationFeature.WRITE_DATES_AS_TIMESTAMPS,
              SerializationFeature.FAIL_ON_EMPTY_BEANS)
          .build();

  public static void main(String[] args) throws Exception {
    var client =
        CloudHsmV2Client.builder()
            .endpointOverride(URI.create(args[0]))
            .region(Region.of(args[1]))
            .credentialsProvider(() -> AwsBasicCredentials.create("test", "test"))
            .build();
    for (var lines = new Scanner(System.in, "UTF-8"); lines.hasNextLine(); ) {
      String[] words = lines.nextLine().split(" ", 2);
      var input =
          (SdkRequest.Builder) JSON.readValue(words[1], builder(words[0] + "Request").getClass());
      Object answer;
      try {
        answer = call(client, words[0], input.build()).toBuilder();
      } catch (AwsServiceException error) {
        var details = error.awsErrorDetails();
        String type = error.getClass().getSimpleName();
        answer =
            Map.of("type", type, "code", details.errorCode(), "message", details.errorMessage());
      }
      System.out.writeBytes(JSON.writeValueAsBytes(answer));
      System.out.println();
    }
  }

  /** Connects the client to the SDK's CBOR protocol, as the module does itself from 2.58.0 on. */
  static SdkResponse call(CloudHsmV2Client client, String action, SdkRequest input)
      throws Exception {
    var configuration = (SdkClientConfiguration) field(client, "clientConfiguration");
    var protocol =
        SmithyRpcV2CborProtocolFactory.builder()
            .clientConfiguration(configuration)
            .protocol(AwsJsonProtocol.SMITHY_RPC_V2_CBOR)
            .protocolVersion("1.1")
            .defaultServiceExceptionSupplier(CloudHsmV2Exception::builder)
            .build();
    var operation =
        OperationInfo.builder()
            .requestUri("/service/BaldrApiService/operation/" + action)
            .httpMethod(SdkHttpMethod.POST)
            .hasImplicitPayloadMembers(true)
            .hasPayloadMembers(true)
            .putAdditionalMetadata(BaseAwsJsonProtocolFactory.GENERATES_BODY, true)
            .putAdditionalMetadata(
                BaseAwsJsonProtocolFactory.HTTP_EXTRA_HEADERS,
                Map.of("smithy-protocol", "rpc-v2-cbor"))
            .build();
    var metadata = JsonOperationMetadata.builder().isPayloadJson(true).build();
    return ((SyncClientHandler) field(client, "clientHandler"))
        .execute(
            new ClientExecutionParams<SdkRequest, SdkResponse>()
                .withOperationName(action)
                .withRequestConfiguration(configuration)
                .withInput(input)
                .withMarshaller(
                    request ->
                        protocol.createProtocolMarshaller(operation).marshall((SdkPojo) request))
                .withResponseHandler(responseHandler(protocol, metadata, action))
                .withErrorResponseHandler(
                    protocol.createErrorResponseHandler(metadata, Caller::findException)));
  }

  @SuppressWarnings("unchecked")
  static HttpResponseHandler<SdkResponse> responseHandler(
      BaseAwsJsonProtocolFactory protocol, JsonOperationMetadata metadata, String action) {
    Object handler = protocol.createResponseHandler(metadata, () -> builder(action + "Response"));
    return (HttpResponseHandler<SdkResponse>) handler;
  }

  static Optional<ExceptionMetadata> findException(String code) {
    return Optional.ofNullable(code)
        .filter(name -> name.startsWith("CloudHsm"))
        .map(
            name ->
                ExceptionMetadata.builder()
                    .errorCode(name)
                    .exceptionBuilderSupplier(() -> builder(name))
                    .build());
  }

  static SdkPojo builder(String shape) {
    try {
      var type = Class.forName(Cluster.class.getPackageName() + "." + shape);
      return (SdkPojo) type.getMethod("builder").invoke(null);
    } catch (ReflectiveOperationException error) {
      throw new IllegalArgumentException(shape, error);
    }
  }

  static Object field(Object owner, String name) throws ReflectiveOperationException {
    var field = owner.getClass().getDeclaredField(name);
    field.setAccessible(true);
    return field.get(owner);
  }
}
