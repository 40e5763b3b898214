// Sums a vector of all workers by the collective that `--collective` names. The thread of each rank uses it.

internal import Collectives
internal import Messaging
internal import Platform
internal import SwitchModel

/// One of the AllReduce algorithms, or the hierarchical exchange.
enum Summation: Sendable {
    case flat(AllReduceAlgorithm)
    case hierarchical(Hierarchy)

    /// The default and the errors are those of `RunPlan.allReduce`.
    init(for plan: RunPlan) throws(InputError) {
        let hierarchy = try Hierarchy(
            parsing: plan.options.exchange.collective ?? "", workers: plan.workers,
            links: plan.options.clock.kind.cost?.links, at: "\(Setting.collective)")
        if let hierarchy { self = .hierarchical(hierarchy) } else { self = .flat(try plan.allReduce()) }
    }

    var name: String { if case .flat(let algorithm) = self { algorithm.rawValue } else { Hierarchy.name } }

    func ranks(workers: Int) -> Int {
        if case .flat(let algorithm) = self { algorithm.ranks(workers: workers) } else { workers }
    }

    /// The exchange of `elements` floats. Default: d.
    func shape(for plan: RunPlan, elements: Int? = nil) -> ExchangeShape {
        let (elements, workers) = (elements ?? plan.problem.parameterCount, plan.workers)
        switch self {
        case .flat(let algorithm): return .plain(name, algorithm.pattern, elements: elements, workers: workers)
        case .hierarchical(let hierarchy):
            var shape = ExchangeShape(name: name, bytes: 4 * elements)
            shape.pairs = 2 * workers
            shape.programs = { _, _ in [hierarchy.programs(VectorChunks(elements: elements, count: workers))] }
            return shape
        }
    }

    /// Replaces the floats in `range` by their sums over all workers. Default: all floats.
    @inline(__always) func sum(_ vector: Vector, in range: Range<Int>? = nil, over communicator: Communicator) throws {
        let floats = unsafe FloatVector(rebasing: vector.floats[range ?? 0..<vector.count])
        switch self {
        case .flat(let algorithm): try unsafe communicator.allReduce(floats, by: algorithm)
        case .hierarchical(let hierarchy): try unsafe communicator.hierarchicalAllReduce(floats, in: hierarchy)
        }
    }
}
