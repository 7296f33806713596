/** AWS's credential providers. The SDK's build makes this file a chunk that is loaded on first use. */

export { fromHttp } from "@aws-sdk/credential-provider-http";
export { fromIni } from "@aws-sdk/credential-provider-ini";
export { fromWebToken } from "@aws-sdk/credential-provider-web-identity";
export { fromInstanceMetadata } from "@smithy/credential-provider-imds";
