// Package cluster has the parts that every node needs: settings, calls to peers, and backoff.
package cluster

import (
	"fmt"
	"net"
	"os"
	"slices"
	"strings"
)

// A Config describes this node and its peers.
type Config struct {
	ID            string
	DataDir       string
	ClientAddress string
	PeerAddress   string
	Names         []string          // All nodes, including this one, in the order of PEERS.
	Addresses     map[string]string // The peer address of each node.
}

// LoadConfig reads the environment. Without PEERS, the cluster has only this node.
func LoadConfig(defaultPort string) (Config, error) {
	host := Getenv("HOST", "127.0.0.1")
	config := Config{
		ID:            Getenv("NODE_ID", "n1"),
		DataDir:       Getenv("DATA_DIR", "data"),
		ClientAddress: net.JoinHostPort(host, Getenv("PORT", defaultPort)),
		PeerAddress:   net.JoinHostPort(host, Getenv("PEER_PORT", "0")),
		Addresses:     make(map[string]string),
	}

	for _, peer := range strings.Split(Getenv("PEERS", config.ID+"="+config.PeerAddress), ",") {
		name, address, found := strings.Cut(peer, "=")
		if !found {
			return Config{}, fmt.Errorf("PEERS: expected NAME=HOST:PORT, found %q", peer)
		}
		config.Names = append(config.Names, name)
		config.Addresses[name] = address
	}

	if !slices.Contains(config.Names, config.ID) {
		return Config{}, fmt.Errorf("PEERS does not list this node, %s", config.ID)
	}
	return config, nil
}

// Getenv returns an environment variable, or the fallback if it is empty or missing.
func Getenv(name, fallback string) string {
	if value := os.Getenv(name); value != "" {
		return value
	}
	return fallback
}
