//! Requests that change the cluster's metadata. Tidelog, and Kafka with KRaft, accept them at any broker that reaches the
//! controller and can write. A Kafka cluster with ZooKeeper accepts most of them only at its controller.

use model::{BrokerId, ErrorCode};
use wire::messages::{
    AlterPartitionReassignmentsRequest, AlterUserScramCredentialsRequest, CUT_OFF_TAG, CreateAclsRequest,
    CreatePartitionsRequest, CreateTopicsRequest, DeleteAclsRequest, DeleteTopicsRequest, ElectLeadersRequest,
    IncrementalAlterConfigsRequest, Request, UpdateFeaturesRequest,
};

use crate::{Client, ClientError};

/// A request that other brokers than the controller may reject with NOT_CONTROLLER.
pub(crate) trait ControllerRequest: Request {
    /// Returns true if the response has NOT_CONTROLLER.
    fn is_misdirected(response: &Self::Response) -> bool;
}

impl Client {
    /// Sends a request to any broker, and after NOT_CONTROLLER to the controller. So the controller's advertised address
    /// must be reachable only where the cluster requires it. Returns the last response when the time is up.
    pub(crate) async fn call_controller<R: ControllerRequest>(&self, request: &R) -> Result<R::Response, ClientError> {
        let mut retry = self.retry();
        // A broker that is cut off from the others knows no controller, and would keep the request until its timeout.
        self.retry().run(|| self.controller_id()).await?;
        let mut response = self.call_any(request).await?;
        while R::is_misdirected(&response) && retry.after(no_controller()).await.is_ok() {
            match async { self.broker(self.controller_id().await?).await?.call(request).await }.await {
                Ok(next) => response = next,
                Err(error) => retry.after(error).await?,
            }
        }
        Ok(response)
    }

    async fn controller_id(&self) -> Result<BrokerId, ClientError> {
        let metadata = self.metadata(Some(&[]), false).await?;
        let id = metadata.controller_id.0;
        if id < 0 || metadata.unknown_tagged_fields.contains_key(&CUT_OFF_TAG) {
            Err(no_controller())
        } else {
            Ok(BrokerId(id))
        }
    }
}

fn no_controller() -> ClientError {
    let message = "the cluster has no controller at the moment; `tidelog cluster status` shows why";
    ClientError::rejected("finding the controller", ErrorCode::NotController, Some(message.to_owned()))
}

fn is_not_controller(code: i16) -> bool {
    code == ErrorCode::NotController.code()
}

impl ControllerRequest for CreateTopicsRequest {
    fn is_misdirected(response: &Self::Response) -> bool {
        response.topics.iter().any(|topic| is_not_controller(topic.error_code))
    }
}

impl ControllerRequest for DeleteTopicsRequest {
    fn is_misdirected(response: &Self::Response) -> bool {
        response.responses.iter().any(|topic| is_not_controller(topic.error_code))
    }
}

impl ControllerRequest for CreatePartitionsRequest {
    fn is_misdirected(response: &Self::Response) -> bool {
        response.results.iter().any(|topic| is_not_controller(topic.error_code))
    }
}

impl ControllerRequest for AlterUserScramCredentialsRequest {
    fn is_misdirected(response: &Self::Response) -> bool {
        response.results.iter().any(|user| is_not_controller(user.error_code))
    }
}

impl ControllerRequest for ElectLeadersRequest {
    fn is_misdirected(response: &Self::Response) -> bool {
        let mut partitions = response.replica_election_results.iter().flat_map(|topic| &topic.partition_result);
        is_not_controller(response.error_code) || partitions.any(|partition| is_not_controller(partition.error_code))
    }
}

impl ControllerRequest for AlterPartitionReassignmentsRequest {
    fn is_misdirected(response: &Self::Response) -> bool {
        is_not_controller(response.error_code)
    }
}

impl ControllerRequest for UpdateFeaturesRequest {
    fn is_misdirected(response: &Self::Response) -> bool {
        is_not_controller(response.error_code)
    }
}

impl ControllerRequest for IncrementalAlterConfigsRequest {
    fn is_misdirected(response: &Self::Response) -> bool {
        response.responses.iter().any(|resource| is_not_controller(resource.error_code))
    }
}

impl ControllerRequest for CreateAclsRequest {
    fn is_misdirected(response: &Self::Response) -> bool {
        response.results.iter().any(|acl| is_not_controller(acl.error_code))
    }
}

impl ControllerRequest for DeleteAclsRequest {
    fn is_misdirected(response: &Self::Response) -> bool {
        response.filter_results.iter().any(|filter| is_not_controller(filter.error_code))
    }
}
