// Members that earlier versions declared in each algorithm, and that `StatefulAlgorithm` now provides. They are
// repeated here so that the check of released symbols still finds them. A new algorithm needs no entry.

public import Measurement
public import Messaging
public import Platform

extension ADPSGD {
    public func run(_ worker: RankWorker, over link: Communicator) throws { try runKept(worker, over: link) }
}

extension ASGD {
    public func run(_ worker: RankWorker, over link: Communicator) throws { try runKept(worker, over: link) }
}

extension Adam {
    public func prepare(_ worker: RankWorker) throws(InputError) { try keepState(in: worker) }
    public func run(_ worker: RankWorker, over link: Communicator) throws { try runKept(worker, over: link) }
}

extension BackupWorkers {
    public func prepare(_ worker: RankWorker) throws(InputError) { try keepState(in: worker) }
    public func run(_ worker: RankWorker, over link: Communicator) throws { try runKept(worker, over: link) }
}

extension CSGD {
    public func prepare(_ worker: RankWorker) throws(InputError) { try keepState(in: worker) }
    public func run(_ worker: RankWorker, over link: Communicator) throws { try runKept(worker, over: link) }
}

extension ChocoSGD {
    public func prepare(_ worker: RankWorker) throws(InputError) { try keepState(in: worker) }
    public func run(_ worker: RankWorker, over link: Communicator) throws { try runKept(worker, over: link) }
    public func figures(of workers: [RankWorker]) -> [AlgorithmFigure] { reportedFigures(of: workers) }
}

extension D2 {
    public func prepare(_ worker: RankWorker) throws(InputError) { try keepState(in: worker) }
    public func run(_ worker: RankWorker, over link: Communicator) throws { try runKept(worker, over: link) }
}

extension DCDPSGD {
    public func prepare(_ worker: RankWorker) throws(InputError) { try keepState(in: worker) }
    public func run(_ worker: RankWorker, over link: Communicator) throws { try runKept(worker, over: link) }
}

extension DSGD {
    public func prepare(_ worker: RankWorker) throws(InputError) { try keepState(in: worker) }
    public func run(_ worker: RankWorker, over link: Communicator) throws { try runKept(worker, over: link) }
}

extension DeepSqueeze {
    public func prepare(_ worker: RankWorker) throws(InputError) { try keepState(in: worker) }
    public func run(_ worker: RankWorker, over link: Communicator) throws { try runKept(worker, over: link) }
    public func figures(of workers: [RankWorker]) -> [AlgorithmFigure] { reportedFigures(of: workers) }
}

extension DelayCompensatedASGD {
    public func run(_ worker: RankWorker, over link: Communicator) throws { try runKept(worker, over: link) }
}

extension DelayedSGD {
    public func prepare(_ worker: RankWorker) throws(InputError) { try keepState(in: worker) }
    public func run(_ worker: RankWorker, over link: Communicator) throws { try runKept(worker, over: link) }
    public func figures(of workers: [RankWorker]) -> [AlgorithmFigure] { reportedFigures(of: workers) }
}

extension DiLoCo {
    public func prepare(_ worker: RankWorker) throws(InputError) { try keepState(in: worker) }
    public func run(_ worker: RankWorker, over link: Communicator) throws { try runKept(worker, over: link) }
}

extension EASGD {
    public func prepare(_ worker: RankWorker) throws(InputError) { try keepState(in: worker) }
    public func run(_ worker: RankWorker, over link: Communicator) throws { try runKept(worker, over: link) }
}

extension ECDPSGD {
    public func prepare(_ worker: RankWorker) throws(InputError) { try keepState(in: worker) }
    public func run(_ worker: RankWorker, over link: Communicator) throws { try runKept(worker, over: link) }
}

extension ECSGD {
    public func prepare(_ worker: RankWorker) throws(InputError) { try keepState(in: worker) }
    public func run(_ worker: RankWorker, over link: Communicator) throws { try runKept(worker, over: link) }
}

extension EF21 {
    public func prepare(_ worker: RankWorker) throws(InputError) { try keepState(in: worker) }
    public func run(_ worker: RankWorker, over link: Communicator) throws { try runKept(worker, over: link) }
}

extension ExactDiffusion {
    public func prepare(_ worker: RankWorker) throws(InputError) { try keepState(in: worker) }
    public func run(_ worker: RankWorker, over link: Communicator) throws { try runKept(worker, over: link) }
}

extension GlobalReplica {
    public func prepare(_ worker: RankWorker) throws(InputError) { try keepState(in: worker) }
    public func run(_ worker: RankWorker, over link: Communicator) throws { try runKept(worker, over: link) }
}

extension GradientAggregation {
    public func prepare(_ worker: RankWorker) throws(InputError) { try keepState(in: worker) }
    public func run(_ worker: RankWorker, over link: Communicator) throws { try runKept(worker, over: link) }
}

extension GradientCoding {
    public func prepare(_ worker: RankWorker) throws(InputError) { try keepState(in: worker) }
    public func run(_ worker: RankWorker, over link: Communicator) throws { try runKept(worker, over: link) }
    public func figures(of workers: [RankWorker]) -> [AlgorithmFigure] { reportedFigures(of: workers) }
}

extension GradientTracking {
    public func prepare(_ worker: RankWorker) throws(InputError) { try keepState(in: worker) }
    public func run(_ worker: RankWorker, over link: Communicator) throws { try runKept(worker, over: link) }
}

extension LARS {
    public func prepare(_ worker: RankWorker) throws(InputError) { try keepState(in: worker) }
    public func run(_ worker: RankWorker, over link: Communicator) throws { try runKept(worker, over: link) }
}

extension LocalSGD {
    public func prepare(_ worker: RankWorker) throws(InputError) { try keepState(in: worker) }
    public func run(_ worker: RankWorker, over link: Communicator) throws { try runKept(worker, over: link) }
    public func figures(of workers: [RankWorker]) -> [AlgorithmFigure] { reportedFigures(of: workers) }
}

extension ModelAggregation {
    public func prepare(_ worker: RankWorker) throws(InputError) { try keepState(in: worker) }
    public func run(_ worker: RankWorker, over link: Communicator) throws { try runKept(worker, over: link) }
}

extension Moniqua {
    public func prepare(_ worker: RankWorker) throws(InputError) { try keepState(in: worker) }
    public func run(_ worker: RankWorker, over link: Communicator) throws { try runKept(worker, over: link) }
}

extension OneBitAdam {
    public func prepare(_ worker: RankWorker) throws(InputError) { try keepState(in: worker) }
    public func run(_ worker: RankWorker, over link: Communicator) throws { try runKept(worker, over: link) }
    public func figures(of workers: [RankWorker]) -> [AlgorithmFigure] { reportedFigures(of: workers) }
}

extension PushSum {
    public func prepare(_ worker: RankWorker) throws(InputError) { try keepState(in: worker) }
    public func run(_ worker: RankWorker, over link: Communicator) throws { try runKept(worker, over: link) }
    public func figures(of workers: [RankWorker]) -> [AlgorithmFigure] { reportedFigures(of: workers) }
}

extension QuasiGlobalMomentum {
    public func prepare(_ worker: RankWorker) throws(InputError) { try keepState(in: worker) }
    public func run(_ worker: RankWorker, over link: Communicator) throws { try runKept(worker, over: link) }
}

extension RelaySum {
    public func prepare(_ worker: RankWorker) throws(InputError) { try keepState(in: worker) }
    public func run(_ worker: RankWorker, over link: Communicator) throws { try runKept(worker, over: link) }
}

extension RennalaSGD {
    public func run(_ worker: RankWorker, over link: Communicator) throws { try runKept(worker, over: link) }
}

extension RingmasterASGD {
    public func run(_ worker: RankWorker, over link: Communicator) throws { try runKept(worker, over: link) }
}

extension SAGA {
    public func prepare(_ worker: RankWorker) throws(InputError) { try keepState(in: worker) }
    public func run(_ worker: RankWorker, over link: Communicator) throws { try runKept(worker, over: link) }
}

extension SSP {
    public func run(_ worker: RankWorker, over link: Communicator) throws { try runKept(worker, over: link) }
}

extension SVRG {
    public func prepare(_ worker: RankWorker) throws(InputError) { try keepState(in: worker) }
    public func run(_ worker: RankWorker, over link: Communicator) throws { try runKept(worker, over: link) }
}

extension SignedMomentum {
    public func prepare(_ worker: RankWorker) throws(InputError) { try keepState(in: worker) }
    public func run(_ worker: RankWorker, over link: Communicator) throws { try runKept(worker, over: link) }
    public func figures(of workers: [RankWorker]) -> [AlgorithmFigure] { reportedFigures(of: workers) }
}

extension SlowMomentum {
    public func prepare(_ worker: RankWorker) throws(InputError) { try keepState(in: worker) }
    public func run(_ worker: RankWorker, over link: Communicator) throws { try runKept(worker, over: link) }
}

extension ServerAlgorithm {
    public func prepare(_ worker: RankWorker) throws(InputError) {}
}

extension ServerAlgorithm where Self: StatefulAlgorithm {
    public func prepare(_ worker: RankWorker) throws(InputError) { try keepState(in: worker) }
}
