//! Silences, quiet hours and maintenance.

use tonic::{Request, Response, Status, async_trait};
use vigilmon_common::notify::matching::concerns;
use vigilmon_common::silence::Silence;
use vigilmon_proto::convert::silence::{draft_from_wire, silence_to_wire};
use vigilmon_proto::v1;
use vigilmon_proto::v1::silence_service_server::SilenceService;

use super::auth::Caller;
use super::{Api, error};

#[async_trait]
impl SilenceService for Api {
    async fn create_silence(
        &self,
        request: Request<v1::CreateSilenceRequest>,
    ) -> Result<Response<v1::Silence>, Status> {
        let caller = Caller::editor(&request)?;
        let request = request.into_inner();
        caller.project(&request.project)?;
        let draft = draft_from_wire(request).map_err(|problems| error::invalid(&problems))?;
        let made = self
            .engine
            .create_silence(caller.actor(), draft)
            .await
            .map_err(error::status)?;
        let wire = self.silence(&made);
        let directory = self.engine.directory().read();
        let matches = directory
            .monitors()
            .any(|one| concerns(&made, &one.spec.name, &one.spec.labels, one.spec.severity))
            || directory
                .heartbeats()
                .any(|one| concerns(&made, &one.spec.name, &one.spec.labels, one.spec.severity));
        Ok(Response::new(v1::Silence {
            matches_nothing: !matches,
            ..wire
        }))
    }

    async fn list_silences(
        &self,
        request: Request<v1::ListSilencesRequest>,
    ) -> Result<Response<v1::ListSilencesResponse>, Status> {
        let caller = Caller::reader(&request)?;
        let request = request.into_inner();
        caller.project(&request.project)?;
        let (routing, now) = (self.engine.routing(), self.engine.clock().now());
        let mut all: Vec<&Silence> = routing.silences.iter().collect();
        all.retain(|one| request.show_over || !one.is_over(now));
        if let Ok(job) = self.engine.heartbeat(&request.monitor) {
            all.retain(|one| concerns(one, &job.spec.name, &job.spec.labels, job.spec.severity));
        } else if !request.monitor.is_empty() {
            let spec = &self
                .engine
                .monitor(&request.monitor)
                .map_err(error::status)?
                .spec;
            all.retain(|one| concerns(one, &spec.name, &spec.labels, spec.severity));
        }
        let silences = all.into_iter().map(|one| self.silence(one)).collect();
        Ok(Response::new(v1::ListSilencesResponse { silences }))
    }

    async fn delete_silence(
        &self,
        request: Request<v1::DeleteSilenceRequest>,
    ) -> Result<Response<v1::Silence>, Status> {
        let caller = Caller::editor(&request)?;
        let request = request.into_inner();
        caller.project(&request.project)?;
        let ended = self
            .engine
            .remove_silence(caller.actor(), request.r#ref)
            .await;
        Ok(Response::new(self.silence(&ended.map_err(error::status)?)))
    }
}

impl Api {
    fn silence(&self, silence: &Silence) -> v1::Silence {
        let missing_monitors = self
            .engine
            .directory()
            .read()
            .missing_monitors(&silence.monitors);
        v1::Silence {
            missing_monitors,
            ..silence_to_wire(silence, &self.engine.routing(), self.engine.clock().now())
        }
    }
}
