// Defines the settings whose names appear both in the library and in its front ends.

extension Setting {
    // MARK: Data

    /// `--test`: the file with the test rows.
    public static var test: Setting { "test" }
    package static var log: Setting { "log" }
    /// `--label`: the column, file or array that has the labels.
    public static var label: Setting { "label" }
    package static var holdOut: Setting { "hold-out" }
    /// `--separator`: the character between the fields of a CSV file.
    public static var separator: Setting { "separator" }
    package static var zeroBased: Setting { "zero-based" }
    package static var format: Setting { "format" }
    package static var positive: Setting { "positive" }
    package static var cache: Setting { "cache" }
    package static var cacheFile: Setting { "cache-file" }
    package static var array: Setting { "array" }
    /// `--header`: whether the first line of a CSV file names the columns.
    public static var header: Setting { "header" }
    package static var ignore: Setting { "ignore" }
    package static var sparse: Setting { "sparse" }
    package static var hash: Setting { "hash" }
    package static var category: Setting { "category" }
    package static var missing: Setting { "missing" }
    package static var decimal: Setting { "decimal" }
    package static var encoding: Setting { "encoding" }
    package static var columns: Setting { "columns" }
    package static var testLabel: Setting { "test-label" }
    package static var testArray: Setting { "test-array" }
    package static var standardise: Setting { "standardise" }

    // MARK: Model

    /// `--objective`: the loss to minimise.
    public static var objective: Setting { "objective" }
    package static var hidden: Setting { "hidden" }
    package static var activation: Setting { "activation" }
    /// `--l2`: the weight of the L2 penalty.
    public static var l2: Setting { "l2" }
    /// `--intercept`: whether the model learns an intercept.
    public static var intercept: Setting { "intercept" }
    package static var noIntercept: Setting { "no-intercept" }
    package static var factors: Setting { "factors" }

    // MARK: Run

    /// `--algorithm`: the training algorithm, with its settings.
    public static var algorithm: Setting { "algorithm" }
    /// `--workers`: N, the number of workers.
    public static var workers: Setting { "workers" }
    /// `--epochs`: the number of passes over the training rows.
    public static var epochs: Setting { "epochs" }
    /// `--batch-size`: the number of rows in a minibatch.
    public static var batchSize: Setting { "batch-size" }
    /// `--step-size`: the step size and its schedule.
    public static var stepSize: Setting { "step-size" }
    /// `--seed`: the seed of the random numbers.
    public static var seed: Setting { "seed" }
    /// `--seeds`: the seeds with which a run is repeated.
    public static var seeds: Setting { "seeds" }
    package static var targetLoss: Setting { "target-loss" }
    /// `--max-seconds`: the time limit.
    public static var maxSeconds: Setting { "max-seconds" }
    package static var earlyStop: Setting { "early-stop" }
    package static var order: Setting { "order" }
    /// `--partition`: how the rows are divided among the workers.
    public static var partition: Setting { "partition" }
    /// `--optimizer`: the rule that turns gradients into steps.
    public static var optimizer: Setting { "optimizer" }
    package static var momentum: Setting { "momentum" }
    package static var nesterov: Setting { "nesterov" }
    /// `--weight-decay`: how much each step shrinks the parameters.
    public static var weightDecay: Setting { "weight-decay" }
    package static var denseShare: Setting { "dense-share" }
    package static var clipGradient: Setting { "clip-gradient" }
    package static var warmUp: Setting { "warm-up" }
    package static var lineSearch: Setting { "line-search" }
    package static var evaluationsPerEpoch: Setting { "evaluations-per-epoch" }
    package static var trainLoss: Setting { "train-loss" }
    package static var gradientNorm: Setting { "gradient-norm" }
    package static var placement: Setting { "placement" }
    /// `--faults`: the messages, ranks and links that fail.
    public static var faults: Setting { "faults" }
    /// `--staleness`: how staleness is recorded.
    public static var staleness: Setting { "staleness" }
    package static var stalenessEvery: Setting { "staleness-every" }
    package static var measureCost: Setting { "measure-cost" }

    // MARK: Exchange

    /// `--codec`: how messages are compressed.
    public static var codec: Setting { "codec" }
    /// `--collective`: how the workers' vectors are combined.
    public static var collective: Setting { "collective" }
    package static var errorFeedback: Setting { "error-feedback" }
    package static var allowBias: Setting { "allow-bias" }
    package static var denseMessages: Setting { "dense-messages" }
    package static var byzantine: Setting { "byzantine" }
    package static var aggregate: Setting { "aggregate" }
    package static var start: Setting { "start" }

    // MARK: Clock

    /// `--clock`: how time passes in a run.
    public static var clock: Setting { "clock" }
    /// `--ranks-per-process`: how many ranks each process of MPI runs.
    public static var ranksPerProcess: Setting { "ranks-per-process" }
    package static var latency: Setting { "latency" }
    package static var bandwidth: Setting { "bandwidth" }
    package static var compute: Setting { "compute" }
    package static var transferPerMb: Setting { "transfer-per-mb" }
    package static var ports: Setting { "ports" }
    /// `--straggler`: which workers are slow.
    public static var straggler: Setting { "straggler" }
    package static var codecTime: Setting { "codec-time" }
    package static var asParameters: Setting { "as-parameters" }
    package static var network: Setting { "network" }
    package static var overlap: Setting { "overlap" }
    package static var layerwise: Setting { "layerwise" }
    package static var layers: Setting { "layers" }
    package static var gradientMegabytes: Setting { "gradient-megabytes" }
    package static var modelMegabytes: Setting { "model-megabytes" }
    package static var fetchTime: Setting { "fetch-time" }
    package static var updateTime: Setting { "update-time" }

    // MARK: Files

    package static var modelOut: Setting { "model-out" }
    package static var modelIn: Setting { "model-in" }
    package static var gradientOut: Setting { "gradient-out" }
    package static var updateLog: Setting { "update-log" }
    /// `--staleness-out`: the file that gets the staleness by worker, server and time.
    public static var stalenessOut: Setting { "staleness-out" }
    /// `--record-order`: the file that gets the order of the updates.
    public static var recordOrder: Setting { "record-order" }
    /// `--replay`: a file with a recorded order of updates, which the run repeats.
    public static var replay: Setting { "replay" }
    package static var computeTrace: Setting { "compute-trace" }
    package static var svg: Setting { "svg" }
    package static var trace: Setting { "trace" }

    // MARK: Output

    /// `--json`: where the record is written.
    public static var json: Setting { "json" }
    /// `--csv`: where the results are written as CSV.
    public static var csv: Setting { "csv" }
    package static var quiet: Setting { "quiet" }
    /// `--details`: whether to print all results, not only a summary.
    public static var details: Setting { "details" }
    package static var out: Setting { "out" }
    package static var write: Setting { "write" }

    // MARK: Graphs

    /// `--weights`: the rule for the weights of a mixing matrix.
    public static var weights: Setting { "weights" }
}
