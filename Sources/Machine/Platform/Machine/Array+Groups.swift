// Splits lists into groups, and merges them.

extension Array {
    /// Groups the elements by key. The groups are in the order in which their keys first occur.
    package func grouped<Key: Hashable>(by key: (Element) -> Key) -> [[Element]] {
        var groups: [[Element]] = []
        var places: [Key: Int] = [:]
        for element in self {
            let place = places[key(element)] ?? groups.count
            if place == groups.count {
                places[key(element)] = place
                groups.append([])
            }
            groups[place].append(element)
        }
        return groups
    }

    /// Interleaves the lists: the first element of every list, then the second of every list that has one, and so on.
    func inTurn<Item>() -> [Item] where Element == [Item] {
        var taken: [Item] = []
        var left = filter { !$0.isEmpty }
        var index = 0
        while !left.isEmpty {
            taken += left.map { $0[index] }
            index += 1
            left.removeAll { $0.count == index }
        }
        return taken
    }
}
