// Measures what a terminal shows while a staleness study runs. The main thread uses this code.

internal import Experiments
internal import Measurement
internal import Reporting
package import Training

extension ExperimentPlan {
    /// The tables of a quick study on the same rows. Nil if this is no full study in one process, or if even short runs
    /// take long.
    ///
    /// Call it before the study begins. It then takes nothing from the study's budget, and shares no state with it.
    package func preview(stop: StopRequest) -> String? {
        guard study != nil, let request = series.first?.loaded.request, !request.isQuick, request.clock != .mpi,
            let quick = try? quickStudy(), let plan = quick.study
        else { return nil }
        let experiment = quick.experiment()
        do {
            guard try experiment.begin(plan, stop: stop) == nil else { return nil }
            try experiment.run(stop: stop)
        } catch {
            // The study itself reports its errors.
            return nil
        }
        return StudyReport(StalenessResult(experiment, wasStopped: stop.isRequested).records).preview
    }
}
