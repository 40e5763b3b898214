// Defines the record of one training run, which `--json` prints and `report` reads.

/// One evaluation of the model during a run.
public struct TrainingPoint: Codable, Sendable, Equatable {
    /// Passes over the training rows so far. Fractional if a pass was cut short, or is evaluated several times.
    public var epoch: Double
    /// Updates of the model so far, by all workers.
    public var updates: UInt64
    /// Seconds of training so far, without evaluations.
    public var seconds: Double
    /// The mean loss on the test rows, or on the training rows if there are no test rows. Not finite if the run has
    /// diverged.
    public var loss: Double
    /// The share of correct predictions, from 0 to 1, on the same rows as `loss`. Nil for regression.
    public var accuracy: Double?
    /// For two classes: the area under the ROC curve, on the same rows as `loss`.
    public var auc: Double?
    /// For regression: the coefficient of determination, on the same rows as `loss`.
    public var r2: Double?
    /// The root mean squared error of ratings, on the same rows as `loss`; nil for other data.
    public var rmse: Double?
    /// The mean loss on the training rows if `loss` is on the test rows; nil if it was not requested.
    public var trainLoss: Double?
    /// The mean loss plus the penalty on the training rows; nil if it was not requested.
    public var objective: Double?
    /// The squared norm of the objective's full gradient on the training rows; nil if it was not requested.
    public var gradientNormSquared: Double?
    /// The consensus distance (1/N) sum_n norm(x_n - mean)^2, if each worker has its own model x_n. The other metrics
    /// are then those of the mean model. Nil if the workers share one model.
    public var consensusDistance: Double?
    /// Bytes that all workers and servers have sent so far; nil if they do not exchange messages.
    public var bytesSent: Int?
    /// The bytes for which the modelled clock has charged time. Nil unless the run simulates a model of another size.
    public var pricedBytesSent: Double?
    /// Additional metrics that a model written in C or Python reports, by name, on the same rows as `loss`; nil if
    /// there are none.
    public var figures: [String: Double]?
    /// The size of the sample from which the metrics on the training rows were estimated; nil if all rows were used.
    public var sampledRows: Int?
    /// Set in a run's first point if one of two classes has over two thirds of the training rows. The accuracy then says
    /// little, so tables show the AUC instead.
    package var prefersAUC: Bool?

    package init(
        epoch: Double, updates: UInt64, seconds: Double, loss: Double, accuracy: Double?, auc: Double?, r2: Double?,
        trainLoss: Double?, objective: Double?, gradientNormSquared: Double?, consensusDistance: Double? = nil
    ) {
        self.epoch = epoch
        self.updates = updates
        self.seconds = seconds
        self.loss = loss
        self.accuracy = accuracy
        self.auc = auc
        self.r2 = r2
        self.trainLoss = trainLoss
        self.objective = objective
        self.gradientNormSquared = gradientNormSquared
        self.consensusDistance = consensusDistance
    }
}

extension TrainingPoint {
    /// Encodes null for metrics that do not apply or were not requested. The keys from `consensusDistance` on are
    /// omitted instead of being null.
    public func encode(to encoder: any Encoder) throws {
        var container = encoder.container(keyedBy: CodingKeys.self)
        try container.encode(epoch, forKey: .epoch)
        try container.encode(updates, forKey: .updates)
        try container.encode(seconds, forKey: .seconds)
        try container.encode(loss, forKey: .loss)
        try container.encode(accuracy, forKey: .accuracy)
        try container.encode(auc, forKey: .auc)
        try container.encode(r2, forKey: .r2)
        try container.encode(trainLoss, forKey: .trainLoss)
        try container.encode(objective, forKey: .objective)
        try container.encode(gradientNormSquared, forKey: .gradientNormSquared)
        try container.encodeIfPresent(consensusDistance, forKey: .consensusDistance)
        try container.encodeIfPresent(bytesSent, forKey: .bytesSent)
        try container.encodeIfPresent(pricedBytesSent, forKey: .pricedBytesSent)
        try container.encodeIfPresent(figures, forKey: .figures)
        try container.encodeIfPresent(rmse, forKey: .rmse)
        try container.encodeIfPresent(sampledRows, forKey: .sampledRows)
        try container.encodeIfPresent(prefersAUC, forKey: .prefersAUC)
    }
}

/// How a run ended.
public enum RunStatus: String, CaseIterable, Codable, Sendable {
    /// The run made all planned steps.
    case completed
    /// An evaluation reached the target loss or the target accuracy.
    case targetReached
    /// The loss did not improve for `patience` evaluations.
    case stoppedEarly
    /// The training time reached `maxSeconds`.
    case timeLimit
    /// A signal or a stop request ended the run.
    case interrupted
    /// The loss grew far too large, or the model was no longer finite.
    case diverged
    /// The steps were so small that none changed the model, or the messages of gossip were empty.
    case unchanged
}

/// The settings, evaluations and staleness of one training run.
public struct RunRecord: RecordWithFigures, Sendable {
    /// What was run: the algorithm, the objective and the main options.
    public struct Settings: Codable, Sendable {
        /// The algorithm's name, such as `hogwild`.
        public var algorithm: String
        /// The algorithm's settings, including defaults.
        public var algorithmSettings: [String: String]?
        /// The name of the objective, such as `logistic`.
        public var objective: String
        /// The weight of the L2 penalty, or 0 without one.
        public var l2: Double
        /// Whether the model has an intercept.
        public var intercept: Bool
        /// N, the number of workers. It is 0 for a log that names no workers.
        public var workers: Int
        /// The placement policy, or `by-process` if the processes of MPI were bound to different CPUs.
        public var placement: String
        /// The CPU of each rank; nil for a worker that is not pinned.
        public var cpus: [Int?]
        /// The order in which rows were visited, as `--order` names it.
        public var order: String
        /// The number of rows in a minibatch.
        public var batchSize: Int
        /// The step size with its schedule, as `--step-size` takes it.
        public var stepSize: String
        /// The planned number of epochs. A run that stops early makes fewer.
        public var epochs: Int
        /// The seed of the run's random numbers.
        public var seed: UInt64
        /// The loss at which training stops. Nil if the run has no such target.
        public var targetLoss: Double?
        /// The limit on the training time. Nil if there is none.
        public var maxSeconds: Double?
        /// The number of evaluations without improvement after which training stops. Nil without early stopping.
        public var patience: Int?
        /// The options on the command line, by name; flags have an empty value.
        public var options: [String: String]?

        package init(
            algorithm: String, objective: String, l2: Double, intercept: Bool, workers: Int, placement: String,
            cpus: [Int?], order: String, batchSize: Int, stepSize: String, epochs: Int, seed: UInt64,
            targetLoss: Double?, maxSeconds: Double?, patience: Int?
        ) {
            self.algorithm = algorithm
            self.objective = objective
            self.l2 = l2
            self.intercept = intercept
            self.workers = workers
            self.placement = placement
            self.cpus = cpus
            self.order = order
            self.batchSize = batchSize
            self.stepSize = stepSize
            self.epochs = epochs
            self.seed = seed
            self.targetLoss = targetLoss
            self.maxSeconds = maxSeconds
            self.patience = patience
        }
    }

    /// The size of a data set.
    public struct Data: Codable, Sendable {
        /// The name under which tables show the data.
        public var name: String
        /// The number of rows, which are the examples.
        public var rows: Int
        /// The number of features that a row can have.
        public var features: Int
        /// The number of values that training reads. For dense rows, it is `rows` times `features`.
        public var nonzeros: Int

        /// Describes a data set. For dense rows, pass `rows * features` as `nonzeros`.
        public init(name: String, rows: Int, features: Int, nonzeros: Int) {
            self.name = name
            self.rows = rows
            self.features = features
            self.nonzeros = nonzeros
        }
    }

    /// A neural network or a model for dense rows, and how the rows were prepared.
    public struct Network: Codable, Sendable, Equatable {
        /// The width of the input layer.
        public var inputs: Int
        /// The widths of the hidden layers.
        public var hidden: [Int]
        /// The width of the output layer.
        public var outputs: Int
        /// The activation after each hidden layer; nil if there are no hidden layers.
        public var activation: String?
        /// The name of the loss function, such as `softmax`.
        public var loss: String
        /// The number of weights and biases in all layers.
        public var parameters: Int
        /// How columns were scaled.
        public var standardise: String
        /// The column or array of the labels.
        public var label: String?

        package init(
            inputs: Int, hidden: [Int], outputs: Int, activation: String?, loss: String, parameters: Int,
            standardise: String, label: String?
        ) {
            self.inputs = inputs
            self.hidden = hidden
            self.outputs = outputs
            self.activation = activation
            self.loss = loss
            self.parameters = parameters
            self.standardise = standardise
            self.label = label
        }
    }

    /// What the workers exchanged, and how long it took. An iteration is one update of the model. Synchronous workers
    /// make each update together. Asynchronous workers make updates of their own.
    public struct Exchange: RecordWithFigures, Sendable {
        /// How vectors were exchanged; nil if none were.
        public var collective: String?
        /// The codec with its settings. Nil if the run has no codec.
        public var codec: String?
        /// Whether a message's compression error was added to the next message.
        public var errorFeedback: Bool
        /// The momentum coefficient, or 0 without momentum.
        public var momentum: Double
        /// Whether the momentum was Nesterov's.
        public var nesterov: Bool
        /// The coefficient of weight decay, or 0 without it.
        public var weightDecay: Double
        /// The norm to which gradients were clipped. Nil without clipping.
        public var clipNorm: Double?
        /// The number of epochs over which the step size rose from 0.
        public var warmUpEpochs: Double
        /// The clock: `native`, `wall` or `virtual`. The last two are modelled clocks: the record's `seconds` then
        /// follow the switch model, which charges each message a latency and a transfer time.
        public var clock: String
        /// The latency of a message on the modelled network. Nil without such a network.
        public var latencySeconds: Double?
        /// The transfer time of 10^6 bytes on the modelled network. Nil without such a network.
        public var secondsPerMegabyte: Double?
        /// How messages occupied the ports of the modelled network, as `--ports` names it.
        public var ports: String?
        /// The name of the file that describes the network; nil if all links are equal.
        public var network: String?
        /// The lines of the `--network` file. Nil without such a file.
        public var links: [String]?
        /// For a run on the `wall` clock: the time that the run would have taken according to the switch model.
        public var modelledSeconds: Double?
        /// Which workers were slow, in the notation of `--straggler`. Nil without stragglers.
        public var straggler: String?
        /// How long a worker takes for one minibatch on a modelled clock.
        public var computeSeconds: Double?
        /// Whether `computeSeconds` was measured on this machine before the run.
        public var computeWasMeasured: Bool
        /// How long coding takes on a modelled clock: `none`, `measured`, or seconds per megabyte of floats. Nil if
        /// nothing is coded.
        public var codecTime: String?
        /// The model size that the clock simulates: messages and codecs take as long as they would with this many
        /// parameters. Nil if the actual size is used.
        ///
        /// This size does not change the recorded `secondsPerMegabyte`. `codecTime` is per megabyte of the actual
        /// model.
        public var pricedParameters: Int?
        /// Set on a modelled clock if the workers' models differed, so that their mean was evaluated.
        package var meanExchange: MeanExchange?
        /// The mean time of an iteration, on the run's clock.
        public var secondsPerIteration = 0.0
        /// The switch model's prediction of `secondsPerIteration`, for a run with the same number of iterations.
        public var predictedSecondsPerIteration: Double?
        /// The mean number of bytes that all ranks together sent in an iteration.
        public var bytesPerIteration = 0.0
        /// The mean number of messages that all ranks together sent in an iteration.
        public var messagesPerIteration = 0.0
        /// The number of computed gradients that went into no update. Nil if every gradient goes into an update.
        public var droppedGradients: UInt64?
        /// `droppedGradients` as a share of all gradients, from 0 to 1.
        public var droppedShare: Double?
        /// The uncompressed size of the vectors divided by their encoded size.
        public var compressionRatio: Double?
        /// The measured processor time that the busiest rank spends in its codecs.
        public var codecSecondsPerIteration: Double?
        /// A sentence that explains a default which the algorithm chose.
        public var note: String?
        /// The injected faults and what they did; nil if there were none.
        public var faults: Faults?
        public var figures = AlgorithmFigures()

        package init(
            collective: String?, codec: String?, errorFeedback: Bool, momentum: Double, nesterov: Bool,
            weightDecay: Double, clipNorm: Double?, warmUpEpochs: Double, clock: String, latencySeconds: Double?,
            secondsPerMegabyte: Double?, ports: String?, straggler: String?, computeSeconds: Double?,
            computeWasMeasured: Bool
        ) {
            self.collective = collective
            self.codec = codec
            self.errorFeedback = errorFeedback
            self.momentum = momentum
            self.nesterov = nesterov
            self.weightDecay = weightDecay
            self.clipNorm = clipNorm
            self.warmUpEpochs = warmUpEpochs
            self.clock = clock
            self.latencySeconds = latencySeconds
            self.secondsPerMegabyte = secondsPerMegabyte
            self.ports = ports
            self.straggler = straggler
            self.computeSeconds = computeSeconds
            self.computeWasMeasured = computeWasMeasured
        }
    }

    /// How the rows were divided among the workers, if `--partition` was given.
    public struct Partition: Codable, Sendable, Equatable {
        /// The partition, as given to `--partition`.
        public var name: String
        /// The number of rows of each worker.
        public var rows: [Int]
        /// With `by:COLUMN`: the column's value in each worker's rows. It is nil for the worker whose rows have no
        /// value.
        public var values: [String?]?
        /// varsigma^2 = (1/N) sum_n norm(f_n' - f')^2 at the initial model. Each f_n is weighted by the worker's number
        /// of rows, so that f is the mean of the f_n.
        public var varsigmaSquaredAtStart: Double
        /// varsigma^2 at the model that was kept.
        public var varsigmaSquaredAtKept: Double

        package init(
            name: String, rows: [Int], varsigmaSquaredAtStart: Double, varsigmaSquaredAtKept: Double
        ) {
            self.name = name
            self.rows = rows
            self.varsigmaSquaredAtStart = varsigmaSquaredAtStart
            self.varsigmaSquaredAtKept = varsigmaSquaredAtKept
        }
    }

    /// The faults injected into a run, and what they did.
    public struct Faults: RecordWithFigures, Sendable, Equatable {
        /// The faults, as given to `--faults`.
        public var name: String
        /// The number of messages that all ranks expected.
        public var messages: Int
        /// How many of these messages arrived unreadable.
        public var lost: Int
        /// How many of these messages were never sent, because a rank was stopped or a link was cut.
        public var missing: Int
        /// The number of steps that stopped workers skipped, summed over all workers.
        public var stoppedSteps: UInt64
        /// How the algorithm treats lost messages.
        public var effect: String
        public var figures = AlgorithmFigures()

        package init(
            name: String, messages: Int, lost: Int, missing: Int, stoppedSteps: UInt64, effect: String
        ) {
            self.name = name
            self.messages = messages
            self.lost = lost
            self.missing = missing
            self.stoppedSteps = stoppedSteps
            self.effect = effect
        }
    }

    /// Losses of the workers' own models at the end of a run. The loss of the mean of these models is in the last of
    /// `points`.
    public struct WorkerLosses: Codable, Sendable, Equatable {
        /// The number of models that were evaluated. If only some workers' models were evaluated, their ranks are
        /// evenly spaced.
        public var workers: Int
        /// The mean of the losses, which differs from the loss of the mean model.
        public var mean: Double
        /// The loss of the best worker's model.
        public var min: Double
        /// The loss of the worst worker's model.
        public var max: Double
        /// The standard deviation of the losses over the workers.
        public var standardDeviation: Double

        /// `losses` must not be empty.
        package init(_ losses: [Double]) {
            workers = losses.count
            let mean = Double.mean(of: losses)
            self.mean = mean
            min = losses.min() ?? .nan
            max = losses.max() ?? .nan
            standardDeviation =
                (losses.reduce(0) { $0 + ($1 - mean) * ($1 - mean) } / Double(losses.count)).squareRoot()
        }
    }

    /// The algorithm, the objective and the main options of the run.
    public var settings: Settings
    /// The name and size of the training data.
    public var train: Data
    /// The name and size of the test data. Nil if the run has no test rows.
    public var test: Data?
    /// The layers of the model; nil unless it is a neural network, or was trained on dense rows.
    public var network: Network?
    /// The saved model that the run started from; nil if it started from a new one.
    public var modelIn: String?
    /// Why another run with the same seed can give different bits.
    public enum Variation: String, CaseIterable, Codable, Sendable {
        /// Threads raced.
        case threads
        /// The order of updates depended on times that were measured on this machine.
        case measuredTime
        /// A signal ended the run. Up to that moment, all runs with this seed are identical.
        case signal
        /// A limit on real time ended the run. Up to that moment, all runs with this seed are identical.
        case clock
    }

    /// Whether the same seed gives the same bits.
    public var deterministic: Bool
    /// Why the same seed can give different bits; nil if the run is deterministic.
    public var variesBy: Variation?
    /// How the run ended.
    public var status: RunStatus
    /// The first point is the initial model, and the last one the model at the end of the run.
    public var points: [TrainingPoint]
    /// Extra evaluations between `points`, which narrow down when the run reached a loss; nil if there are none.
    public var probes: [TrainingPoint]?
    /// The index in `points` of the model that was kept: with early stopping the best one, otherwise the last finite
    /// one.
    public var keptPoint: Int
    /// The updates of the model in the whole run. For `asgd` and `hogwild`, this sums the steps of all workers.
    /// Synchronous algorithms count their joint iterations, and federated ones count the server's steps.
    public var updates: UInt64
    /// The number of gradients of single rows that were computed.
    public var samples: UInt64
    /// Seconds of training, without evaluations.
    public var seconds: Double
    /// The part of `seconds` in which workers ordered the rows of their epochs.
    public var orderSeconds: Double
    /// Seconds for moving the rows to a random order in memory, before training and not part of `seconds`. Nil if the
    /// rows were not moved.
    public var shuffleSeconds: Double?
    /// Seconds of evaluations, which are not part of `seconds`.
    public var evaluationSeconds = 0.0
    /// The number of epochs between two evaluations. Nil if there are several in an epoch, or none between start and
    /// end.
    public var epochsPerEvaluation: Int?
    /// The number of sampled training rows, for the points that were evaluated on a sample.
    public var sampledRows: Int?
    /// `updates` divided by `seconds`.
    public var updatesPerSecond: Double
    /// `samples` divided by `seconds`: the rows per second of all workers together.
    public var samplesPerSecond: Double
    /// The training time until an evaluation first reached the target. Nil if none did.
    public var secondsToTarget: Double?
    /// The epochs until an evaluation first reached the target. Nil if none did.
    public var epochsToTarget: Double?
    /// The updates until an evaluation first reached the target. Nil if none did.
    public var updatesToTarget: UInt64?
    /// How stale the gradients were, in updates.
    public var staleness: StalenessSummary
    /// The most memory that the process was expected to need, estimated before the run was set up.
    public var estimatedMemoryBytes: Int?
    /// What the workers exchanged; nil unless the algorithm uses messages.
    public var exchange: Exchange?
    /// The losses of the workers' own models; nil if the workers share one model.
    public var workerLosses: WorkerLosses?
    /// How the rows were divided among the workers; nil unless `--partition` was given.
    public var partition: Partition?
    /// The theorem that gave the step size, if any.
    public var theory: Theory?
    /// The speed-up over one worker; nil unless `relaxed staleness` also ran one worker.
    public var speedUp: SpeedUp?
    /// The planned number of rounds; nil if the run's length was not given in rounds.
    public var rounds: Int?
    /// True if an update is a whole round of a server and its clients; otherwise nil.
    public var updatesAreRounds: Bool?
    /// The accuracy at which the run stops, if one was given.
    public var targetAccuracy: Double?
    /// The settings that distinguish this run within a comparison: swept values, and options given only for its
    /// algorithm. Nil if there are none.
    public var varied: [String: String]?
    /// The settings and checksums that identify the run; nil unless it was part of an experiment.
    public var identity: RunIdentity?
    /// The notes and warnings on this run and its data.
    public var notes: [Note] = []
    /// The inputs of this run's defaults; nil unless the run comes from a plan.
    package var defaults: ChosenDefaults?
    /// The names of the run's `RunTrait`s; nil until `state(_:)` has set them.
    var traits: [String]?
    /// The loss of the best constant prediction on the training rows; nil if it is unknown.
    package var constantLoss: Double?
    /// A fingerprint of the first steps, which a host program adds to its runs.
    package var witness: String?

    /// The speed-up over the fastest single worker of any algorithm. Nil unless `relaxed staleness` also ran one
    /// worker.
    public var speedUpOverFastest: SpeedUp?
    /// The repeats that `relaxed staleness` made of this run. The name is the JSON key; other code uses `repeats`.
    var pairs: [Repeat] = []
    /// Pairs of a tau and its count, over the runs of all `repeats`; nil without repeats.
    package var delaysOfRepeats: [[UInt64]]?
    /// For a single worker under `--straggler`: its speed in a control run without that option.
    package var undisturbedRowsPerSecond: Double?
    /// The timings of the control runs. A study makes them only for its `hogwild` run with the most workers.
    package var controls: Controls?
    /// The error of stale gradients. A study measures it only for the runs with the most workers.
    package var gradientError: GradientError?
    /// The rows that this run needs to reach the target loss; nil unless a study has searched for them. Of runs that
    /// differ only in their seed, it does so for the lowest seed.
    package var race: RaceResult?
    /// The best alternative use of this run's cores; nil unless a study has tried one.
    package var rival: RivalResult?
    /// The trials behind `race`, `rival` and the step size. If configurations share a table, only the first run has it.
    package var lossTables: [LossTable] = []
    /// The share of the workers' cores that other programs took just before and after the run; nil if it was not
    /// probed.
    package var loadOfOthers: Double?
    /// What the study of this run lacks; nil if it is complete.
    package var unfinished: String?

    /// The values that the algorithm and the other parts of the run have added.
    public var figures = AlgorithmFigures()
    /// All values that the algorithm has added to the record, including those in its nested objects.
    public var allFigures: [AlgorithmFigure] {
        figures.all + (exchange?.figures.all ?? []) + (exchange?.faults?.figures.all ?? [])
    }

    /// Adds a value to the part of the record that its `place` names. Does nothing if the record lacks that part.
    public mutating func add(_ figure: AlgorithmFigure) {
        switch figure.place {
        case .record: figures.all.append(figure)
        case .exchange: exchange?.figures.all.append(figure)
        case .faults: exchange?.faults?.figures.all.append(figure)
        }
    }

    package init(
        settings: Settings, train: Data, test: Data?, variesBy: Variation?, status: RunStatus, points: [TrainingPoint],
        keptPoint: Int, updates: UInt64, samples: UInt64, seconds: Double, orderSeconds: Double,
        staleness: StalenessSummary, exchange: Exchange? = nil
    ) {
        self.settings = settings
        self.train = train
        self.test = test
        deterministic = variesBy == nil
        self.variesBy = variesBy
        self.status = status
        self.points = points
        self.keptPoint = keptPoint
        self.updates = updates
        self.samples = samples
        self.seconds = seconds
        self.orderSeconds = orderSeconds
        updatesPerSecond = seconds > 0 ? Double(updates) / seconds : 0
        samplesPerSecond = seconds > 0 ? Double(samples) / seconds : 0
        self.staleness = staleness
        self.exchange = exchange
        if let target = settings.targetLoss, let point = points.first(where: { $0.loss <= target }) {
            secondsToTarget = point.seconds
            epochsToTarget = point.epoch
            updatesToTarget = point.updates
        }
    }
}
