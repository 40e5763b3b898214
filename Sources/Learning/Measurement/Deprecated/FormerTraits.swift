// Finds the traits of records that do not state them.

internal import Platform

extension RunRecord {
    /// Whether the names in a record of version 0.5 or earlier imply a trait. New parts do not belong in these lists.
    package func implies(_ trait: RunTrait) -> Bool {
        let algorithm = SettingTree(parsing: settings.algorithm).name
        return switch trait {
        case .usesAllRows: ["gd", "coordinate-descent"].contains(algorithm)
        case .boundsStaleness: ["ssp", "ringmaster-asgd", "delayed-sgd"].contains(algorithm)
        case .hasServer: ["server", "parameter-server", "fastest-workers"].contains(exchange?.collective)
        case .choosesCollective, .lacksCodecTime: false
        case .omitsZeros: exchange?.codec == "nonzeros"
        }
    }
}
