// Lists the ways in which the workers of `hogwild` share the model.

/// How many copies of the model hogwild uses.
enum HogwildLayout: String, CaseIterable, Sendable {
    /// The fastest layout, by a trial or an estimate.
    case auto
    /// One model, which all workers update.
    case shared
    /// A copy of the frequent features for each worker. All workers share the other features.
    case frequent
    /// One replica per worker.
    case perCore = "per-core"
    /// One replica for the workers whose cores share a last-level cache.
    case perCache = "per-cache"
    /// One replica for the workers whose memory is on the same node.
    case perNode = "per-node"
}

/// A layout that was chosen together with the number of workers. `layout=auto` uses it instead of making an estimate.
struct ChosenLayout: Equatable {
    let layout: HogwildLayout
    let wasTimed: Bool
}
