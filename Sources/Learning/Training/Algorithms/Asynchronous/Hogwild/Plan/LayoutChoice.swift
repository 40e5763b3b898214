// Chooses the layout of hogwild, from the counts of features, rows and workers. The coordinator uses this code.

internal import DataRows
internal import Kernels
internal import Measurement
internal import Platform

/// Which copies of the model the workers of `hogwild` use, and why.
struct LayoutChoice {
    enum Copies {
        /// Copies of the whole model, one for each core, cache or memory node.
        case replicas(HogwildLayout, ReplicaPlan)
        /// Each worker copies only the features that many rows have.
        case frequent(FrequentFeatures)
    }

    /// Nil if all workers update the model itself.
    let copies: Copies?
    /// The reason for this choice; nil if the user gave the layout and it can be used.
    var reason: String?
}

extension LayoutChoice {
    /// Replicas of dense models need at least this many rows between two merges. With fewer, they cause as much cache
    /// traffic as a shared model.
    static let fewestDenseRows = 4

    /// Throws if the problem or the order of the rows rules out a layout that was given.
    init(
        _ layout: HogwildLayout, _ run: RunPlan, _ problem: any InPlaceProblem, on placement: Placement
    ) throws(InputError) {
        let workers = placement.workers
        switch layout {
        case .shared: self.init(copies: nil)
        case .auto: try self.init(automatic: run, problem, on: placement)
        case .frequent:
            guard let estimate = LayoutEstimate(run, problem, CoreDistances(placement)) else {
                throw InputError(
                    at: .algorithm,
                    found: "layout=frequent "
                        + (problem.hasSparseSteps ? "with rows drawn at random" : "on dense rows"),
                    expected: "another layout, such as per-core")
            }
            self.init(frequent: estimate, workers: workers.count)
        case .perCore, .perCache, .perNode:
            guard run.allowsReplicas else {
                throw InputError(
                    at: .algorithm, found: "layout=\(layout.rawValue) with an optimizer",
                    expected: "layout=shared or layout=frequent: only plain SGD has replicas")
            }
            guard problem.hasReplicas else {
                throw InputError(
                    at: .algorithm, found: "layout=\(layout.rawValue) for \(problem.summary.objective)",
                    expected: "layout=shared or layout=frequent: only linear models and ratings have replicas")
            }
            let workersWithCache = layout == .perNode ? [] : workers.filter { $0.cache != nil }
            let workersByCache = Dictionary(grouping: workersWithCache, by: \.cache)
            let cpusByCache = workersByCache.values.map { $0.compactMap(\.cpu) }
            let plan = ReplicaPlan(layout, workers: workers, caches: cpusByCache)
            if plan.replicas > 1 {
                self.init(copies: .replicas(layout, plan))
            } else {
                self.init(copies: nil, reason: "all workers would share one replica")
            }
        }
    }

    private init(frequent estimate: LayoutEstimate, workers: Int) {
        if workers == 1 {
            self.init(copies: nil, reason: "there is one worker")
        } else if let frequent = estimate.frequentFeatures(workers: workers) {
            self.init(copies: .frequent(frequent))
        } else {
            self.init(copies: nil, reason: "no feature is frequent, so workers rarely conflict")
        }
    }

    /// Resolves `layout=auto`. A layout that the run has already chosen comes first, then the estimate.
    private init(automatic run: RunPlan, _ problem: any InPlaceProblem, on placement: Placement) throws(InputError) {
        let workers = placement.workers.count
        let estimateReason = "estimated to be the fastest layout"
        if let reason = Self.reasonToShare(run, problem, on: placement) {
            self.init(copies: nil, reason: reason)
        } else if let chosen = run.options.attached.chosenLayout {
            try self.init(chosen.layout, run, problem, on: placement)
            reason = reason ?? (chosen.wasTimed ? "the fastest layout in a trial" : estimateReason)
        } else if let estimate = LayoutEstimate(run, problem, CoreDistances(placement)) {
            let layout = Shortlist.winner(estimate.candidates(workers: workers))?.layout ?? .shared
            if layout == .frequent {
                self.init(frequent: estimate, workers: workers)
            } else {
                try self.init(layout, run, problem, on: placement)
            }
            reason = reason ?? estimateReason
        } else if !problem.hasReplicas || !run.allowsReplicas {
            // From here on there is no estimate, because rows are dense or drawn at random. Only replicas can help.
            self.init(copies: nil, reason: "workers have no rows of their own")
        } else if !LayoutEstimate.suitsReplicas(problem, workers: workers) {
            self.init(copies: nil, reason: "replicas of \(problem.parameterCount) parameters would cost too much")
        } else {
            try self.init(.perCore, run, problem, on: placement)
            reason = estimateReason
        }
    }

    /// A reason for `layout=auto` to use one shared model regardless of the data; nil if there is none.
    private static func reasonToShare(_ run: RunPlan, _ problem: any InPlaceProblem, on placement: Placement) -> String?
    {
        let recordsSingleUpdates =
            switch run.options.staleness {
            case .exact, .sampled(every: _?): true
            case .off, .sampled: false
            }
        if placement.workers.count == 1 { return "there is one worker" }
        if recordsSingleUpdates || run.options.needsStaleness { return "staleness is measured on one model" }
        if run.paddedSeconds != nil { return "gradients are padded, so sharing costs little" }
        return LayoutEstimate.isShort(run, problem, on: placement) ? "the run is too short to gain from replicas" : nil
    }
}
