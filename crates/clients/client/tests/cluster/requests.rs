//! Requests that the client itself never sends.

use model::{ErrorCode, HostPort};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use wire::messages::Request;

/// A connection that sends any request.
pub(crate) struct Requests(TcpStream);

impl Requests {
    pub(crate) async fn connect(address: &HostPort) -> Self {
        Requests(TcpStream::connect(address.to_string()).await.unwrap())
    }

    pub(crate) async fn call<R: Request>(&mut self, version: i16, request: &R) -> R::Response {
        let frame = wire::encode_request(version, 0, None, request).unwrap();
        self.0.write_all(&frame.to_bytes()).await.unwrap();
        let size = self.0.read_u32().await.unwrap();
        let mut response = vec![0; size as usize];
        self.0.read_exact(&mut response).await.unwrap();
        wire::decode_response::<R>(version, response.into()).unwrap()
    }

    /// Sends a request until it succeeds. A coordinator may have to start first, or to end a transaction.
    pub(crate) async fn call_until_done<R: Request>(
        &mut self,
        version: i16,
        request: &R,
        code: impl Fn(&R::Response) -> i16,
    ) -> R::Response {
        loop {
            let response = self.call(version, request).await;
            match ErrorCode::from_code(code(&response)) {
                ErrorCode::None => return response,
                reason => assert!(reason.is_retriable(), "{reason:?}"),
            }
            tokio::task::yield_now().await;
        }
    }
}
